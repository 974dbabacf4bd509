package conn

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/sim/simnet"
)

func pipelined(key int16, sizes ...int) (frames []byte) {
	for i, size := range sizes {
		frames = append(frames, frameOf(key, 1, int32(i+1), nil, false, bytes.Repeat([]byte{byte(i)}, size))...)
	}
	return frames
}

func TestResponsesToRequestsThatArriveTogetherAreHeld(t *testing.T) {
	for _, key := range []int16{keyProduce, keyFetch} {
		var held []int
		onSim(t, 1, simnet.Calm(), func(e *env) {
			e.svc.serve = func(_ *task.T, r *Request, reply *Reply) {
				held = append(held, r.Conn.held.responses)
				reply.SendBody(reply.Buffer())
			}
		}, func(e *env, t *task.T) error {
			c, err := e.dial(t)
			if err != nil {
				return err
			}
			defer c.nc.Close()
			return errors.Join(c.write(t, pipelined(key, 10, 10, 10)), c.expect(t, 1, nil), c.expect(t, 2, nil), c.expect(t, 3, nil))
		})
		if want := []int{0, 1, 2}; !slices.Equal(held, want) {
			t.Errorf("key %d: held %v responses when the requests ran, want %v", key, held, want)
		}
	}
}

// A client may send part of its next request and then wait for the previous response. Holding that response
// until the rest arrives would deadlock.
func TestAHeldResponseDoesNotWaitForAnIncompleteRequest(t *testing.T) {
	for _, sizes := range [][2]int{{10, 10}, {10, 20_000}, {20_000, 20_000}, {10, 200_000}} {
		for _, sent := range []int{1, 8, 15} {
			t.Run(fmt.Sprint(sizes, sent), func(t *testing.T) {
				onBoth(t, nil, func(e *env, t *task.T) error {
					c, err := e.dial(t)
					if err != nil {
						return err
					}
					defer c.nc.Close()
					frames, split := pipelined(keyProduce, sizes[:]...), len(pipelined(keyProduce, sizes[0]))+sent
					return errors.Join(c.write(t, frames[:split]), c.expect(t, 1, make([]byte, sizes[0])),
						c.write(t, frames[split:]), c.expect(t, 2, bytes.Repeat([]byte{1}, sizes[1])))
				})
			})
		}
	}
}

func TestAHeldResponseIsWrittenBeforeABadFrameClosesTheConnection(t *testing.T) {
	onBoth(t, nil, func(e *env, t *task.T) error {
		c, err := e.dial(t)
		if err != nil {
			return err
		}
		defer c.nc.Close()
		return errors.Join(c.write(t, append(pipelined(keyProduce, 1), 0xff, 0xff, 0xff, 0xff)), c.expect(t, 1, []byte{0}), c.expectClosed(t))
	})
}

func TestFlushAndPromptWriteAResponseBeforeTheNextRequestWaits(t *testing.T) {
	for name, waitIn := range map[string]func(t *task.T, r *Request){
		"Flush":  func(t *task.T, r *Request) { r.Conn.Flush(t) },
		"Prompt": func(_ *task.T, r *Request) { r.Conn.Prompt() },
	} {
		t.Run(name, func(t *testing.T) {
			const wait = 10 * time.Second
			onSim(t, 4, simnet.Calm(), func(e *env) {
				e.svc.serve = func(t *task.T, r *Request, reply *Reply) {
					waitIn(t, r)
					if r.CorrelationID == 2 {
						t.Sleep(t.Now().Add(wait))
					}
					reply.SendBody(reply.Buffer())
				}
			}, func(e *env, t *task.T) error {
				c, err := e.dial(t)
				if err != nil {
					return err
				}
				defer c.nc.Close()
				began := t.Now()
				err = errors.Join(c.write(t, pipelined(keyFetch, 1, 1)), c.expect(t, 1, nil))
				if took := t.Now().Sub(began); took >= wait {
					return fmt.Errorf("the first response took %v", took)
				}
				return err
			})
		})
	}
}

// Kafka writes a response before it reads the next request, so no request delays an earlier one's response.
func TestAHeldResponseIsWrittenWhileALaterRequestStalls(t *testing.T) {
	const stall = time.Minute
	onSim(t, 4, simnet.Calm(), func(e *env) {
		e.svc.serve = func(t *task.T, r *Request, reply *Reply) {
			work := holdMax / 10
			if r.CorrelationID == 4 {
				work = stall
			}
			t.Sleep(t.Now().Add(work))
			reply.SendBody(reply.Buffer())
		}
	}, func(e *env, t *task.T) error {
		c, err := e.dial(t)
		if err != nil {
			return err
		}
		defer c.nc.Close()

		for range 2 { // the timer stops during the stall, and must start again
			began := t.Now()
			err := errors.Join(c.write(t, pipelined(keyProduce, 1, 1, 1, 1)), c.expect(t, 1, nil), c.expect(t, 2, nil), c.expect(t, 3, nil))
			if took := t.Now().Sub(began); err != nil || took > 2*holdMax {
				return fmt.Errorf("the earlier responses took %v: %v", took, err)
			}
			t.Sleep(began.Add(stall))
			if err := c.expect(t, 4, nil); err != nil {
				return err
			}
		}
		return nil
	})
}

// Kafka reads a frame only after it has written the previous response, so a bad frame interrupts no response.
func TestABadFrameDoesNotInterruptAResponseThatIsBeingWritten(t *testing.T) {
	narrow := simnet.Calm()
	narrow.Window = 1024
	response := bytes.Repeat([]byte{7}, 16*narrow.Window)
	bad := frameOf(keyFetch, 1, 2, nil, false, nil)
	bad[12] = 0x7f // the client ID overruns the frame
	for name, parts := range map[string][2][]byte{"whole": {bad, nil}, "in two parts": {{0xff, 0xff}, {0xff, 0xff}}} {
		t.Run(name, func(t *testing.T) {
			onSim(t, 32, narrow, func(e *env) {
				var reader *task.T
				e.svc.serve = func(t *task.T, _ *Request, reply *Reply) {
					reader = t
					reply.SendBody(append(reply.Buffer(), response...))
				}
				e.cfg.Origin = func(*Conn, int16, int16, []byte) Origin { // delays the Fetch until the writing task has taken the response
					reader.Sleep(reader.Now().Add(2 * holdMax))
					return FromClient
				}
			}, func(e *env, t *task.T) error {
				c, err := e.dial(t)
				if err != nil {
					return err
				}
				defer c.nc.Close()

				err = c.write(t, append(pipelined(keyProduce, 1), parts[0]...))
				t.Sleep(t.Now().Add(time.Second))
				if parts[1] != nil {
					err = errors.Join(err, c.write(t, parts[1]))
					t.Sleep(t.Now().Add(time.Second))
				}
				return errors.Join(err, c.expect(t, 1, response), c.expectClosed(t))
			})
		})
	}
}
