// Package child holds the attributes of child processes that differ between operating systems.
package child
