package monitor

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"
)

// column is a metric with a series for each topic, partition or group. It is a counter if its name ends in _total.
type column struct {
	name, help string
	labels     []string // sorted
}

func describeColumn(name, help string, labels ...string) *column {
	return &column{prefix + name, help, labels}
}

// row is the labels of a series. Columns with the same label names share their rows.
type row []*dto.LabelPair

func (c *column) row(values ...string) row {
	r := make(row, len(values))
	for i := range values {
		r[i] = &dto.LabelPair{Name: &c.labels[i], Value: &values[i]}
	}
	return r
}

// table collects the columns of one scrape. It bypasses the Prometheus library's registry, which validates, hashes and
// sorts each series, and would dominate a scrape of many topics. The caller must not add a series twice.
type table map[*column]*dto.MetricFamily

func (t table) add(c *column, r row, value float64) {
	family := t[c]
	if family == nil {
		family = &dto.MetricFamily{Name: &c.name, Help: &c.help, Type: dto.MetricType_GAUGE.Enum()}
		if strings.HasSuffix(c.name, "_total") {
			family.Type = dto.MetricType_COUNTER.Enum()
		}
		t[c] = family
	}

	series := &dto.Metric{Label: r}
	if family.GetType() == dto.MetricType_COUNTER {
		series.Counter = &dto.Counter{Value: &value}
	} else {
		series.Gauge = &dto.Gauge{Value: &value}
	}
	family.Metric = append(family.Metric, series)
}

func (t table) series(c *column) int { return len(t[c].GetMetric()) }

// mergeInto adds the columns to the other metrics of a scrape, in the order of their names.
func (t table) mergeInto(families []*dto.MetricFamily) []*dto.MetricFamily {
	families = slices.AppendSeq(families, maps.Values(t))
	slices.SortFunc(families, func(a, b *dto.MetricFamily) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return families
}
