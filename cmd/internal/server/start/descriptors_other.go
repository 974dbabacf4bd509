//go:build !linux

package start

import "log/slog"

// raiseDescriptors has nothing to do. On macOS, the Go runtime has already raised the soft limit of open files to
// kern.maxfilesperproc, the real maximum. Windows has no such limit.
func raiseDescriptors(*slog.Logger) {}
