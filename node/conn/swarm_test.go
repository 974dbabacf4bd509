package conn

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/sim/sched"
	"seedlog/sim/simnet"
)

// TestRepliesAreInOrderWhateverHappens runs clients that pipeline random requests over a network with random
// faults. The service completes the requests immediately, late, out of order, without a response or by closing
// the connection. Each client must receive a prefix of its expected responses, each once and intact. The test
// fixture checks that no memory or task leaks.
func TestRepliesAreInOrderWhateverHappens(t *testing.T) {
	replies := 0
	for seed := range uint64(40) {
		r := sched.Stream(seed, "swarm")
		netCfg := simnet.Calm()
		if seed%2 == 1 {
			netCfg = simnet.DrawConfig(r)
			netCfg.TailMaxNs = min(netCfg.TailMaxNs, int64(time.Second))
		}
		faulty := seed%4 == 3
		onSim(t, 1, netCfg, func(e *env) {
			e.cfg.PipelineMax = 1 + r.IntN(20)
			e.svc.serve = func(t *task.T, q *Request, reply *Reply) {
				kind := int(q.Body[0])
				if kind == 9 && !faulty {
					kind = 0
				}
				// The response echoes the request body.
				body := append(reply.Buffer(), q.Body...)
				switch kind {
				case 0, 1, 2:
					reply.SendBody(body)
				case 3:
					if q.Key == 0 {
						reply.None()
					} else {
						reply.SendBody(body)
					}
				case 4:
					t.Sleep(t.Now().Add(time.Millisecond))
					reply.SendBody(body)
				case 9:
					reply.Close("drawn")
				default:
					reply.ReleaseBody()
					wait := time.Duration(r.Int64N(int64(10 * time.Millisecond)))
					e.svc.group.Go("later", func(t *task.T) {
						t.Sleep(t.Now().Add(wait))
						reply.SendBody(body)
					})
				}
			}
		}, func(e *env, t *task.T) error {
			g := t.Group().Sub("clients")
			for i := range 4 {
				g.Go(fmt.Sprint("client", i), func(t *task.T) {
					n, err := swarmClient(e, t, sched.Stream(seed, fmt.Sprint("client", i)).Uint64)
					replies += n
					if err != nil {
						e.t.Errorf("seed %d client %d: %v", seed, i, err)
					}
				})
			}
			g.Wait(t)
			return nil
		})
	}
	if replies < 2000 {
		t.Errorf("only %d replies in all runs", replies)
	}
}

// swarmClient sends requests from one task and reads the responses in another. It returns the number of
// responses.
func swarmClient(e *env, t *task.T, draw func() uint64) (int, error) {
	c, err := e.dial(t)
	if err != nil {
		return 0, nil // an injected network fault may refuse the connection
	}
	defer c.nc.Close()
	const requests = 60
	sizes := []int{1, 2, 100, 3000, 9000, 70_000}
	type request struct {
		key  int16
		body []byte
	}
	planned := make([]request, requests)
	for i := range planned {
		kind := byte(draw() % 9)
		if i == requests-1 && draw()%2 == 0 {
			kind = 9
		}
		a := request{key: []int16{0, 0, 0, 1, 1, 3}[draw()%6], body: bytes.Repeat([]byte{byte(i)}, 5+sizes[draw()%6])}
		a.body[0] = kind
		binary.BigEndian.PutUint32(a.body[1:], uint32(i))
		planned[i] = a
	}
	w := t.Group().Sub("asks")
	w.Go("asks", func(t *task.T) {
		for _, a := range planned {
			if c.send(t, a.key, 1, a.body) != nil {
				return
			}
		}
	})
	defer w.Wait(t)
	defer c.nc.Close()
	got := 0
	for i, a := range planned {
		if a.body[0] == 3 && a.key == 0 {
			continue // this request has no response
		}
		if i == requests-1 && a.body[0] == 9 && e.cfg.PipelineMax > 0 {
			return got, nil // for a request of kind 9, the server may either respond or close the connection
		}
		corr, body, err := c.receive(t)
		if err != nil {
			return got, nil
		}
		if corr != int32(i+1) || !bytes.Equal(body, a.body) {
			return got, fmt.Errorf("answer %d with %d bytes, want %d with %d", corr, len(body), i+1, len(a.body))
		}
		got++
	}
	return got, nil
}
