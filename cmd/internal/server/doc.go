// Package server has, in its subfolders, what runs one node as a process.
//
//	nodeflags (settings) ──> start (`seedlog start`) ──> monitor (metrics and health over HTTP)
//
// datadir formats the directories that a node needs before its first start.
package server
