// Package removals shows which ways to remove records the rules refuse.
package removals

import (
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage"
	"seedlog/storage/destroy"
)

func Asked(t *task.T, l *storage.Log, why destroy.Reason) error {
	if err := destroy.Check(0, l.LogEndOffset(), why); err != nil {
		return err
	}
	return l.TruncateTo(t, 0)
}

func Unasked(t *task.T, l *storage.Log) error { return l.MoveLogStart(t, 5) }

func AskedLate(t *task.T, l *storage.Log, why destroy.Reason) error {
	_ = l.Dir().Delete(t, l)
	return destroy.Check(0, l.LogEndOffset(), why)
}

func AnswerIgnored(t *task.T, l *storage.Log, why destroy.Reason) error {
	_ = destroy.Check(0, l.LogEndOffset(), why)
	return l.TruncateTo(t, 0)
}

func MethodValue(l *storage.Log) any { return l.TruncateFullyAt }

func RawFile(t *task.T, d disk.Disk) error { return d.Remove(t, "orders-0/00000000000000000000.log") }
