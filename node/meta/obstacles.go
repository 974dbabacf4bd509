package meta

import "fmt"

// Obstacles lists everything in the image that a node with the given levels cannot serve. Feature
// levels come first.
func (i *Image) Obstacles(served Levels) (list []error) {
	for name, level := range i.features.all() {
		if err := served.Check(name, level); err != nil {
			list = append(list, err)
		}
	}
	for r, c := range i.configs.all() {
		if v, _ := c.Get("remote.storage.enable"); r.Type == TopicResource && v == "true" {
			list = append(list, fmt.Errorf("topic %s has remote.storage.enable=true, which this version does not serve", r.Name))
		}
	}
	return list
}
