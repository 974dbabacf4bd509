package meta

// Cluster IDs are chosen by operators, who reuse them. To know its own objects in an object store, a
// cluster has an instance ID too. These IDs are settings of broker -1, as the legacy group hash is.
const (
	instanceIDSetting = "seedlog.instance.id"
	restoreIDSetting  = "seedlog.restore.id"
)

// InstanceID is a random ID of this metadata log. It is empty until tiered storage is enabled.
func (i *Image) InstanceID() string { return i.hiddenSetting(instanceIDSetting) }

// RestoreID identifies the restore that created the cluster. It is empty for other clusters.
func (i *Image) RestoreID() string { return i.hiddenSetting(restoreIDSetting) }

// InstanceIDRecord sets [Image.InstanceID].
func InstanceIDRecord(id string) Record { return hiddenRecord(instanceIDSetting, id) }

// RestoreIDRecord sets [Image.RestoreID].
func RestoreIDRecord(id string) Record { return hiddenRecord(restoreIDSetting, id) }

func (i *Image) hiddenSetting(name string) string {
	value, _ := i.Config(BrokerResource, legacyHashBroker).Get(name)
	return value
}

func hiddenRecord(name, value string) Record {
	return Record{Body: &ConfigRecord{ResourceType: BrokerResource, ResourceName: legacyHashBroker, Name: name, Value: &value}}
}
