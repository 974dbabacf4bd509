package node

import (
	"seedlog/clock/task"
	"seedlog/node/internal/share/sharerpc"
	"seedlog/node/meta"
)

func (l *life) newShareState() *sharerpc.Broker {
	return sharerpc.New(sharerpc.Env{
		RT: l.h.RT, Tasks: l.brokering, Events: l.h.Events, Config: l.settings.Load, Image: l.image.Load, Dial: l.peer,
		CreateTopic: func(t *task.T) {
			if service := l.service.Load(); service != nil {
				service.CreateMissing(t, []string{meta.ShareStateTopic})
			}
		},
	})
}
