package meta

// Operators choose cluster IDs and may reuse them, so a cluster also has a random instance ID by which it
// recognizes its own objects in an object store. The instance ID and the restore ID are stored as config
// settings of the nonexistent broker -1. No client can change such a setting, and Kafka preserves it.
const (
	instanceIDSetting = "seedlog.instance.id"
	restoreIDSetting  = "seedlog.restore.id"
)

// InstanceID is a random ID of this metadata log. It is empty until tiered storage is enabled.
func (i *Image) InstanceID() string { return i.hiddenSetting(instanceIDSetting) }

// RestoreID identifies the restore from a backup that created this cluster. It is empty if the cluster was not
// created by a restore.
func (i *Image) RestoreID() string { return i.hiddenSetting(restoreIDSetting) }

// InstanceIDRecord returns the metadata record that sets [Image.InstanceID].
func InstanceIDRecord(id string) Record { return hiddenRecord(instanceIDSetting, id) }

// RestoreIDRecord returns the metadata record that sets [Image.RestoreID].
func RestoreIDRecord(id string) Record { return hiddenRecord(restoreIDSetting, id) }

func (i *Image) hiddenSetting(name string) string {
	value, _ := i.Config(BrokerResource, legacyHashBroker).Get(name)
	return value
}

func hiddenRecord(name, value string) Record {
	return Record{Body: &ConfigRecord{ResourceType: BrokerResource, ResourceName: legacyHashBroker, Name: name, Value: &value}}
}
