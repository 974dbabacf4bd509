// Package adapter has, in its subfolders, the production side of the broker's injected interfaces.
//
//   - livenode gives a node the real clock, disk and network.
//   - stores opens the object store that a node's settings name: dirstore, or s3store, azurestore or gcsstore on httpstore.
//   - security and jvm read key stores, JAAS files and the JVM's options, and talk to an OAuth provider.
package adapter
