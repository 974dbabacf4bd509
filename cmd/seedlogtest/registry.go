package seedlogtest

import "errors"

// SchemaRegistryURL returns the value of schema.registry.url. It needs the option [SchemaRegistry].
func (c *Cluster) SchemaRegistryURL() string {
	c.tb.Helper()
	if c.bed.RegistryURL() == "" {
		c.must(errors.New("the cluster has no schema registry: add the option SchemaRegistry"))
	}
	return c.bed.RegistryURL()
}
