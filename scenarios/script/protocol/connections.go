package protocol

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// idleConnection checks that an idle connection is closed and an active one is not.
func idleConnection(r *harness.Run) {
	r.Set("connections.max.idle.ms", "1000")
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1)
		s.Client("produce with acks=0", func(c *script.Client) {
			for range 8 {
				batch := c.Batch(1, 50, 0)
				if err := c.Plain.Conn.Send(c.T, client.ProduceRequest(topic, 0, 9, 0, batch), c.T.Now().Add(time.Second)); err != nil {
					break // the request below reports the failure
				}
				c.Sleep(600 * time.Millisecond)
			}
			_, err := c.Try(kmsg.NewPtrApiVersionsRequest())
			s.Must(err == nil, checker.Liveness, "a connection that sends a request without a response every 600 ms is closed, with an idle timeout of 1 s: %v",
				err)
		})
		s.Client("send requests, then stay idle", func(c *script.Client) {
			ask := func() error {
				_, err := c.Try(kmsg.NewPtrApiVersionsRequest())
				return err
			}
			for i := range 8 {
				err := ask()
				s.Must(err == nil, checker.Liveness, "request %d fails 600 ms after the last, with an idle timeout of 1 s: %v", i, err)
				c.Sleep(600 * time.Millisecond)
			}
			c.Sleep(2 * time.Second)
			s.Must(ask() != nil, checker.Liveness, "a connection that was idle for 2.6 s is still open, with an idle timeout of 1 s")
		})
	})
}

// sharedMemory checks that requests which together exceed queued.max.request.bytes wait for each other and all
// complete. A Fetch must release its memory while it waits for records, or for its client to read the
// response.
func sharedMemory(r *harness.Run) {
	r.Set("queued.max.request.bytes", "65536")
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1, [2]string{"flush.messages", "1"})
		quiet := s.Topic("quiet", 1)
		produce := func(c *script.Client, i int) {
			a, err := c.Plain.Produce(c.T, topic, 0, 9, -1, c.Batch(4, 10_000, 4*i))
			s.Must(err == nil, checker.Liveness, "a request still waits for memory that other requests have released: %v", err)
			s.ExpectCode(a.Code, nil, "produce")
		}
		s.Client("produce concurrently", func(c *script.Client) {
			left := 4
			for range left {
				c.Go("a producer", func(c *script.Client) {
					for i := range 8 {
						produce(c, i)
					}
					left--
				})
			}
			for left > 0 {
				c.Sleep(10 * time.Millisecond)
			}
		})
		s.Client("produce during a delayed fetch", func(c *script.Client) {
			answered := false
			for range 5 { // these five Fetch requests together exceed queued.max.request.bytes
				c.Go("a consumer", func(c *script.Client) {
					c.Plain.RequestTimeout = 20 * time.Second
					// Only requests above 8 KiB count against queued.max.request.bytes. This Fetch is above that size, but small
					// enough for the broker to let it long-poll.
					c.Call(c.WideFetch(quiet, 450, 9*time.Second))
					answered = true
				})
			}
			for i := 0; !answered; i++ {
				began := c.T.Now()
				produce(c, i)
				s.Must(c.T.Now().Sub(began) < 5*time.Second, checker.Liveness, "a delayed fetch blocks a producer for %v", c.T.Now().Sub(began))
				c.Sleep(200 * time.Millisecond)
			}
		})
		s.Client("produce while another client does not read its response", func(deaf *script.Client) {
			all := deaf.WideFetch(topic, 2500, 0)
			all.MaxBytes = 4 << 20 // the response exceeds the connection's buffers, so the broker's write blocks
			deaf.Post(all)
			deaf.Another(deaf.Plain.Name, func(c *script.Client) {
				for i := range 3 { // Produce several times, because the first request may arrive before the Fetch.
					produce(c, i)
					c.Sleep(200 * time.Millisecond)
				}
			})
		})
	})
}

// fullListener lets one client leak connections until the listener is full.
func fullListener(r *harness.Run) {
	r.Set("max.connections", "20")
	r.Set("connections.max.idle.ms", "600000")
	script.Single(r, func(s *script.Script) {
		node := s.ServerOn(s.Broker).Incarnation().Node
		s.Do("leak connections", 5*time.Minute, func(t *task.T, e *client.Env) {
			var conns []*client.Conn
			served := func(clientID string) bool {
				until := t.Now().Add(time.Second)
				conn, err := client.Dial(t, e.Net, s.ServerOn(s.Broker).Addr(), clientID, until)
				if err == nil {
					conns = append(conns, conn)
					_, err = conn.Call(t, kmsg.NewPtrMetadataRequest(), until)
				}
				return err == nil
			}
			for range 18 {
				s.Must(served("leaky"), checker.TimelyResponses, "a client below the limit is not served")
			}
			t.Sleep(t.Now().Add(20 * time.Second))
			stuck := node.Stuck()
			reported := len(stuck) == 1 && stuck[0].Kind == "listener-full" && strings.Contains(stuck[0].Cause, `client ID "leaky"`)
			s.Must(reported && stuck[0].Near, checker.NotLate, "at 90%% of the limit the node reports %v", stuck)
			s.Must(served("a") && served("b") && !served("c"), checker.TimelyResponses, "the listener does not serve exactly 20 clients")
			stats, _ := node.Stats()
			l := stats.Listeners[0]
			s.Must(l.Connections == 20 && l.Limit == 20 && l.Spare == 1, checker.NotLate, "a full listener shows %+v", l)
			s.Must(served("seedlog"), checker.TimelyResponses, "a full listener does not serve the seedlog command")
			t.Sleep(t.Now().Add(2 * time.Second))
			stuck = node.Stuck()
			s.Must(len(stuck) == 1 && !stuck[0].Near, checker.NotLate, "at the limit the node reports %v", stuck)
			for _, conn := range conns {
				conn.Close()
			}
		})
		s.Until("the report ends", time.Minute, func() bool { return len(node.Stuck()) == 0 })
	})
}
