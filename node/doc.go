// Package node assembles, starts and stops one node of a cluster: a broker, a controller, or both
// (process.roles). Production and the simulator run the same code, because time, disk, network,
// randomness and task scheduling all come from [Host]. A node starts in this order:
//
//	open directories -> metadata log -> quorum, controller -> controller listeners
//	broker: -> registered -> partitions loaded -> unfenced -> broker listeners -> ready
//
// It shuts down in reverse, after the controller has moved leadership away. A clean shutdown leaves a
// marker in each of a broker's directories, and leaks no task, timer or handle.
//
// # Files
//
//   - Assembly: node.go, process.go, env.go, handles.go, broker.go, controller.go, quorum.go, routers.go, metadatalistener.go
//   - Start and stop: check.go, takeover.go, startup.go, waiting.go, runstate.go, departure.go
//   - Membership: lifecycle.go, registration.go, registrar.go, heartbeat.go, impairment.go
//   - Log directories: dirs.go, load.go, assigner.go
//   - Listeners: listeners.go, connections.go, descriptors.go, security.go
//   - Further services: sharegroups.go, mirrors.go, objectstore.go, recordbackup.go
//   - Monitoring: health.go, stats.go, producers.go
package node
