package node

import (
	"fmt"

	"seedlog/clock/task"
	"seedlog/node/group"
)

// groupAction carries out an action of the group coordinator and returns the command with its result.
func (l *life) groupAction(t *task.T, epoch int32, a group.Action) (done group.Command, ok bool) {
	switch a := a.(type) {
	case group.ShareJob:
		return group.ShareJobDone{Job: a, Results: l.runShareJob(t, epoch, a)}, true
	}
	panic(fmt.Sprintf("node: unknown action %T of the group coordinator", a))
}
