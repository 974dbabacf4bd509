// Package harness runs one scenario: it creates the world, starts the servers, and at the end heals
// all faults, requires progress and stops the nodes.
package harness
