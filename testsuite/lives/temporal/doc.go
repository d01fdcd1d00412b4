// Package temporal is a simulator for the Temporal server that runs in simulated time (testing/synctest). The real client and worker
// of the SDK use it through a gRPC interceptor, so nothing reaches the network.
//
//	s := temporal.New(t) // in the bubble
//	w := s.StartWorker(client.Options{}, func(c client.Client, life context.Context) worker.Worker {
//		w := worker.New(c, "queue", worker.Options{BackgroundActivityContext: life})
//		w.RegisterWorkflow(Greet)
//		return w
//	})
//	run, err := s.Dial(client.Options{}).ExecuteWorkflow(ctx, client.StartWorkflowOptions{TaskQueue: "queue"}, Greet)
//	w.Kill()
//
// It has the calls, commands and options that Ichor uses. Any other fails the test, as does a workflow that panics or is not
// deterministic. All workers of a process share one cache of workflows, so two bubbles with workers must not run at the same time.
//
// Its tests run the same cases against it and against a real server. New behaviour gets a case there. It differs in these ways:
//   - A poll waits for a task without a limit, so that an idle worker costs nothing.
//   - The workflow tasks of a worker that is gone go to another at once, unless they have started.
//   - Histories have all workflow tasks, also repeated ones and those that only reject an update.
//   - Lists are never out of date, and a command has its effect on other workflows at once.
//   - Timers are exact. The server lets none fire in less than about a second.
//   - A history is one page: a limit on its size cuts it off, unless it is read backwards.
//   - An activity that never starts within its ScheduleToClose timeout fails with that type. The server says ScheduleToStart.
//   - Events and descriptions lack some fields that Ichor does not read, such as build ids and the root workflow.
package temporal
