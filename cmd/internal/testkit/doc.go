// Package testkit has, in its subfolders, what tests a user's application against faults. It has three entrances:
// devchaos for `seedlog test`, fixture for the packages in other languages, and cmd/seedlogtest for Go.
//
//	devchaos   fixture   seedlogtest
//	    └─────────┼──────────┘
//	  program, command        run the application, and kill it as faultplan decides
//	  chaos, moment           inject faults into the brokers, or into one request
//	  audit                   finds lost, repeated and reordered records
//	  testbed, testcluster    run the nodes in this process
//	  intercept               sees each request of a client
//	  faulthost, inmemory     pause, kill or isolate a node; replace its disk and network
//
// timeline keeps the recent faults and findings for the console.
//
// # Terms
//
// These words come from released flags and functions, and have one meaning here:
//
//   - A moment is the step of a request at which a fault triggers, such as after a write is stored.
//   - A trap holds the request or response at a moment. To cut it is to discard that message and close its connection.
//   - Outputs have settled when they have been quiet for the period of --settle.
package testkit
