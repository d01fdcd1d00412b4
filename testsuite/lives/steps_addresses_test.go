package lives

import "strings"

// hasMoves reports whether addresses change in the life of a seed, on a cloud. A draw would change all other lives.
func hasMoves(seed uint64) bool { return seed%5 == 1 }

func mayMoveWorker(l *Life) int {
	return When(l.moves && l.Steady && len(l.Dead) == 0 && l.File == l.lastGood(), 30)
}

func mayMoveNodes(l *Life) int {
	return When(l.moves && l.Idle() && !l.File.Private && len(l.Dead) == 0, 12)
}

// workerMoves gives the worker an address that the cluster does not admit. People do what ichor status says.
func (l *Life) workerMoves() {
	l.Heal()
	f := l.File
	f.office++
	l.Say("The worker's address becomes %s.", officeAddress(f.office))
	l.Disturb()
	l.World.MoveWorker(officeAddress(f.office))
	l.Await("the status names the lock-out", func() bool {
		return strings.Contains(l.Run("status", Demo).Out, "present address into spec.network.adminCIDRs")
	})
	l.Deliver(f)
	l.PutRight()
	if former := officeAddress(f.office - 1); l.World.AdmitsAnywhere(former) || l.World.ForwardsTalos() {
		l.T.Fatalf("%s is still admitted, or the listener is left", former)
	}
}

// nodesMove exchanges the public addresses of two nodes, so that each former address leads to another machine.
func (l *Life) nodesMove() {
	all := l.OwnMachines()
	if len(all) == 0 {
		return
	}
	a, b := oneOf(l, all...), oneOf(l, all...)
	l.Say("%s and %s exchange their public addresses.", a.Name, b.Name)
	l.World.SwapAddresses(a.Name, b.Name)
}
