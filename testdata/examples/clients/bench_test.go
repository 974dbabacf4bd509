//go:build synctests

package clients_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlogtest"

	"seedlog-examples/expect"
)

// The workload is one record a second to three partitions, and a group of two consumers.
func TestTenMinutesOfChaos(t *testing.T) {
	expect.InCluster(t, func(t *testing.T, cluster *seedlogtest.Cluster) {
		var produced int
		var consumed sync.Map
		var consumers sync.WaitGroup
		ctx, stop := context.WithCancel(t.Context())
		for _, protocol := range [][]kgo.Opt{nil, {kgo.ServerSideBalancer()}} {
			consumer := franzClient(t, cluster, append(protocol, kgo.ConsumerGroup("shipping"), kgo.ConsumeTopics("orders"))...)
			consumers.Go(func() {
				for ctx.Err() == nil {
					consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { consumed.Store(string(r.Key), true) })
				}
			})
		}
		producer := franzClient(t, cluster, kgo.DefaultProduceTopic("orders"))
		for ; produced < 600; produced++ {
			producer.Produce(ctx, kgo.KeyStringRecord(fmt.Sprint(produced), "tea"), nil)
			time.Sleep(time.Second)
		}
		cluster.StopChaos()
		time.Sleep(time.Minute) // for the consumers to catch up
		stop()
		consumers.Wait()
		for range consumed.Range {
			produced--
		}
		if report := cluster.Report(); produced != 0 || len(report) > 0 {
			t.Errorf("%d records were not consumed, and the report is %v", produced, report)
		}
	}, seedlogtest.Chaos(1), seedlogtest.Setting("num.partitions", "3"))
}

// synctest cannot run in a benchmark, so this runs TestTenMinutesOfChaos in a child process.
func BenchmarkTenMinutesOfChaos(b *testing.B) {
	var cpu time.Duration
	for b.Loop() {
		test := exec.Command(os.Args[0], "-test.run=^TestTenMinutesOfChaos$")
		if out, err := test.CombinedOutput(); err != nil {
			b.Fatalf("%v\n%s", err, out)
		}
		cpu += test.ProcessState.UserTime() + test.ProcessState.SystemTime()
	}
	b.ReportMetric(float64(cpu.Milliseconds())/float64(b.N), "cpu-ms/op")
}
