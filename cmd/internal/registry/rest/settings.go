package rest

import (
	"strings"

	"seedlog/cmd/internal/registry/catalog"
)

func getConfig(r *request, c *catalog.Catalog) (any, error) {
	if r.flag("defaultToGlobal") {
		return c.EffectiveConfig(r.subject), nil
	}
	return c.Config(r.subject)
}

func setConfig(r *request, c *catalog.Catalog) (any, []catalog.Record, error) {
	var change catalog.Options
	if err := r.decode(&change); err != nil {
		return nil, nil, err
	}
	config, records, err := c.SetConfig(r.subject, change)
	body := struct {
		catalog.Config
		Compatibility catalog.Level `json:"compatibility,omitempty"` // the name that the level has in the request
	}{config, config.Level}
	body.Level = ""
	return body, records, err
}

func deleteConfig(r *request, c *catalog.Catalog) (any, []catalog.Record, error) {
	return c.DeleteConfig(r.subject)
}

type modeBody struct {
	Mode catalog.Mode `json:"mode"`
}

func getMode(r *request, c *catalog.Catalog) (any, error) {
	if r.flag("defaultToGlobal") {
		return modeBody{c.EffectiveMode(r.subject)}, nil
	}
	mode, err := c.Mode(r.subject)
	return modeBody{mode}, err
}

func setMode(r *request, c *catalog.Catalog) (any, []catalog.Record, error) {
	var body modeBody
	if err := r.decode(&body); err != nil {
		return nil, nil, err
	}
	records, err := c.SetMode(r.subject, catalog.Mode(strings.ToUpper(string(body.Mode))), r.flag("force"))
	return body, records, err
}

func deleteMode(r *request, c *catalog.Catalog) (any, []catalog.Record, error) {
	mode, records, err := c.DeleteMode(r.subject)
	return modeBody{mode}, records, err
}
