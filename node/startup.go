package node

import (
	"errors"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/storage"
)

const (
	// contactGrace lets a registration that is under way get its response.
	contactGrace = task.Timeout(time.Second)
	// startGrace is how long a broker that has reached the controllers may take to finish its start.
	startGrace = task.Timeout(20 * time.Second)
)

// startup handles a stop that is requested while a broker starts. If the broker's last shutdown was clean, this one must be
// clean too. Otherwise the controller would assume a crash, and might elect a replica with a shorter log.
//
// Usually such a broker is waiting for the quorum. It has changed nothing, so it keeps its clean-shutdown markers, as in Kafka.
// A broker that has reached the controllers cannot do that, because its new registration outdates the markers. It finishes
// its start, and then stops like any running broker.
type startup struct {
	state       *runState
	lifecycle   *brokerLifecycle
	metadataLog *storage.Log
	wasClean    bool

	stoppedAt, giveUpAt clock.Instant // 0 until a stop interrupts the start after a clean shutdown
}

func newStartup(s *services, lifecycle *brokerLifecycle) *startup {
	log := s.dirs.metadataDir().Logs()[0] // no other log is open this early
	return &startup{state: &s.env.state, lifecycle: lifecycle, metadataLog: log, wasClean: lifecycle.previousEpoch() >= 0}
}

// await waits for one step of the start. It returns errStopped if the broker must stop without that step.
func (s *startup) await(t *task.T, done func() bool) error {
	err := s.state.await(t, done)
	if !errors.Is(err, errStopped) || !s.wasClean {
		return err
	}

	if s.giveUpAt == 0 {
		s.stoppedAt = t.Now()
		s.giveUpAt = t.Deadline(startGrace)
	}
	if err := s.state.awaitDespiteStop(t, t.Deadline(contactGrace), s.reachedControllers); err != nil {
		return err
	}
	return s.state.awaitDespiteStop(t, s.giveUpAt, done)
}

// reachedControllers reports whether the broker has registered, or its metadata log has changed. The log counts because the
// controller recognizes an old copy of a disk by where that log ended at the shutdown.
func (s *startup) reachedControllers() bool {
	return s.lifecycle.epoch.Load() >= 0 || s.metadataLog.LogEndOffset() != s.lifecycle.metadataEnd
}

// closeDirs closes the directories of a broker that has failed, or has not finished its start. The node's tasks must have ended.
func (s *startup) closeDirs(t *task.T, dirs *logDirs) error {
	epoch := s.lifecycle.epoch.Load()
	loaded := s.state.loaded.IsSet()
	switch {
	case s.giveUpAt == 0 || s.state.failure() != nil: // the broker has failed, or its last shutdown was not clean either
		return dirs.close(t)
	case loaded && epoch >= 0: // it has only waited to be unfenced
		return dirs.closeClean(t, epoch)
	case !loaded && !s.reachedControllers():
		return dirs.closeUnloaded(t)
	}

	const risk = "the broker stops without it, which counts as a crash"
	s.lifecycle.env.Events.Emit(nodeWaiting{what: "the registration to complete", waited: t.Now().Sub(s.stoppedAt), detail: risk})
	return dirs.close(t)
}
