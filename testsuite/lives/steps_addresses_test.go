package lives

import (
	"fmt"
	"strings"
)

// hasMoves reports whether addresses change in the life of a seed, on a cloud. A draw would change all other lives.
func hasMoves(seed uint64) bool { return seed%5 == 1 }

func mayMoveWorker(l *life) int {
	return when(l.moves && l.steady && len(l.dead) == 0 && l.file == l.lastGood(), 30)
}

func mayMoveNodes(l *life) int {
	return when(l.moves && l.idle() && !l.file.private && len(l.dead) == 0, 12)
}

// officeAddress is the public address of the worker after so many moves.
func officeAddress(moves int) string {
	if moves == 0 {
		return oldOffice
	}
	return fmt.Sprint("203.0.113.", moves)
}

// workerMoves gives the worker an address that the cluster does not admit. People do what ichor status says.
func (l *life) workerMoves() {
	l.heal()
	f := l.file
	f.office++
	l.say("The worker's address becomes %s.", officeAddress(f.office))
	l.disturb()
	l.world.MoveWorker(officeAddress(f.office))
	l.await("the status names the lock-out", func() bool {
		return strings.Contains(l.run("status", demo).out, "present address into spec.network.adminCIDRs")
	})
	l.deliver(f)
	l.putRight()
	if former := officeAddress(f.office - 1); l.world.AdmitsAnywhere(former) || l.world.ForwardsTalos() {
		l.t.Fatalf("%s is still admitted, or the listener is left", former)
	}
}

// nodesMove exchanges the public addresses of two nodes, so that each former address leads to another machine.
func (l *life) nodesMove() {
	all := l.ownMachines()
	if len(all) == 0 {
		return
	}
	a, b := oneOf(l, all...), oneOf(l, all...)
	l.say("%s and %s exchange their public addresses.", a.Name, b.Name)
	l.world.SwapAddresses(a.Name, b.Name)
}
