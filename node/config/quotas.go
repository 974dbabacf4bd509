package config

import (
	"math"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

const (
	connectionRate = "max.connection.creation.rate"
	hostLimits     = "max.connections.per.ip.overrides"
)

// Quotas holds the settings of client quotas and connection limits.
type Quotas struct {
	Window, ControllerWindow QuotaWindow
	// ConnectionRates maps a listener name to its max.connection.creation.rate. The key "" holds the broker-wide
	// rate. An unlimited rate has no entry.
	ConnectionRates map[string]float64
	HostLimits      []HostLimit
}

// QuotaWindow is the period over which a rate is averaged. It consists of Count windows, each of length Size.
type QuotaWindow struct {
	Count int64
	Size  time.Duration
}

// HostLimit is one entry of max.connections.per.ip.overrides.
type HostLimit struct {
	Host        string
	Connections int
}

// ParseIP parses an IP address and normalizes it, so that all spellings of one address compare equal. It
// returns the zero Addr if host is not an IP address.
func ParseIP(host string) netip.Addr {
	addr, _ := netip.ParseAddr(strings.Trim(host, "[]"))
	return addr.Unmap().WithZone("")
}

func parseHostLimits(text string) (limits []HostLimit, ok bool) {
	for _, entry := range SplitList(text) {
		if entry == "" {
			continue
		}
		colon := strings.LastIndexByte(entry, ':')
		n, err := strconv.ParseUint(strings.TrimSpace(entry[colon+1:]), 10, 31)
		host := strings.Trim(entry[:max(colon, 0)], " []")
		if err != nil || host == "" || strings.Trim(host, hostBytes) != "" {
			return nil, false
		}
		limits = append(limits, HostLimit{host, int(n)})
	}
	return limits, true
}

func checkHostLimits(_, value string) string {
	if _, ok := parseHostLimits(value); !ok {
		return "Expected HOST:COUNT,HOST:COUNT"
	}
	return ""
}

func (c *Config) resolveQuotas() error {
	window := func(prefix string) QuotaWindow {
		return QuotaWindow{c.num(prefix + ".num"), time.Duration(c.num(prefix+".size.seconds")) * time.Second}
	}
	c.Quotas = Quotas{Window: window("quota.window"), ControllerWindow: window("controller.quota.window"), ConnectionRates: map[string]float64{}}
	rate := func(listener, name string) {
		if _, _, set := c.lookup(name); set && c.num(name) < math.MaxInt32 {
			c.Quotas.ConnectionRates[listener] = float64(c.num(name))
		}
	}
	rate("", connectionRate)
	for _, l := range c.Listeners {
		rate(l.Name, "listener.name."+l.Name+"."+connectionRate)
		rate(l.Name, "listener.name."+strings.ToLower(l.Name)+"."+connectionRate)
	}
	c.Quotas.HostLimits, _ = parseHostLimits(c.text(hostLimits))
	return c.CheckConnectionLimits(nil, nil)
}

// CheckConnectionLimits returns an error if no address could connect under these dynamic settings.
func (c *Config) CheckConnectionLimits(perBroker, allBrokers map[string]string) error {
	n := Config{static: c.static, perBroker: valid(perBroker), allBrokers: valid(allBrokers)}
	if limits, _ := parseHostLimits(n.text(hostLimits)); limits == nil && n.num("max.connections.per.ip") == 0 {
		return rulef("max.connections.per.ip=0 would refuse every client: set %s as well", hostLimits)
	}
	return nil
}
