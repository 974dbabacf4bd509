package cli

import (
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ProducerFlags are the flags of commands that write records.
type ProducerFlags struct {
	ClientFlags
	codec, acks string
}

// Register adds the flags to a command.
func (f *ProducerFlags) Register(c *cobra.Command) {
	f.ClientFlags.Register(c)
	c.Flags().StringVarP(&f.codec, "compression", "z", "none", "none, gzip, snappy, lz4 or zstd")
	c.Flags().StringVar(&f.acks, "acks", "all", "0, 1 or all")
}

// Options returns the client options for writing to a topic.
func (f *ProducerFlags) Options(topic string) ([]kgo.Opt, error) {
	opts := []kgo.Opt{kgo.DefaultProduceTopic(topic), kgo.AllowAutoTopicCreation()}
	codec, ok := map[string]kgo.CompressionCodec{
		"none":   kgo.NoCompression(),
		"gzip":   kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(),
		"lz4":    kgo.Lz4Compression(),
		"zstd":   kgo.ZstdCompression(),
	}[f.codec]
	if !ok {
		return nil, Usagef("--compression is %q: use none, gzip, snappy, lz4 or zstd", f.codec)
	}
	opts = append(opts, kgo.ProducerBatchCompression(codec))
	switch f.acks {
	case "all", "-1":
	case "1":
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	case "0":
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	default:
		return nil, Usagef("--acks is %q: use 0, 1 or all", f.acks)
	}
	return opts, nil
}
