package start

import (
	"errors"
	"log/slog"
	"math"
	"os"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"seedlog/net/tcp"
	"seedlog/node/config"
)

// fitMemory returns cfg with the budgets that fit the cgroup's memory limit, unless memory.limit.bytes names
// another limit. It also sets Go's memory limit, unless GOMEMLIMIT is set.
func fitMemory(cfg *config.Config, log *slog.Logger) (*config.Config, error) {
	limit := int64(cfg.MemoryLimit())
	source := "memory.limit.bytes"
	if limit == 0 {
		limit = cgroupMemory(log)
		source = "cgroup"
	}
	if limit <= 0 {
		return cfg, nil
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit / 4 * 3) // the rest is for the executable, socket buffers and dirty pages
	}
	log.Info("memory-limit", "bytes", limit, "source", source, "go-limit-bytes", debug.SetMemoryLimit(-1))
	return cfg.WithMemoryLimit(limit)
}

// cgroupMemory returns the lowest memory limit of the process's cgroup and its ancestors, or 0 if none is known.
func cgroupMemory(log *slog.Logger) int64 {
	limit, err := memlimit.FromCgroup()
	switch {
	case err == nil:
		return int64(min(limit, math.MaxInt64))
	case !errors.Is(err, memlimit.ErrNoLimit) && !errors.Is(err, memlimit.ErrNoCgroup) && !errors.Is(err, memlimit.ErrCgroupsNotSupported):
		log.Warn("cannot read the cgroup's memory limit", "error", err, "remedy", "set memory.limit.bytes")
	}
	return 0
}

// networkWithin returns the network of a node with the given memory limit.
func networkWithin(limit config.MemoryLimit) *tcp.Network {
	var cfg tcp.Config
	if limit.Tight() {
		cfg.CopyMemoryBytes = int64(limit) / 32
	}
	return tcp.New(cfg)
}
