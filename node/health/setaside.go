package health

// These fields are in DescribeCluster, which brokers and controllers both answer without forwarding.
const (
	SetAsideCommand Field[SetAsideRequest]  = 10042
	SetAsideResult  Field[SetAsideResponse] = 10042
)

// SetAsideRequest lists what a node has set aside, or removes one item.
type SetAsideRequest struct {
	// Thorough requests a new scan of all log folders.
	Thorough bool     `json:"thorough,omitempty"`
	Remove   *Removal `json:"remove,omitempty"`
}

// Removal asks one node to delete a SetAsideItem that it has listed. Any other node refuses the request.
type Removal struct {
	Node int32  `json:"node"`
	Path string `json:"path"`
}

// SetAsideResponse is the result of a SetAsideRequest. If it has an error, its list of items is incomplete.
type SetAsideResponse struct {
	Node  int32          `json:"node"`
	Items []SetAsideItem `json:"items,omitempty"`
	// ForeignFiles counts the files that a removal has left in the folder because they are not Seedlog's.
	ForeignFiles int    `json:"foreignFiles,omitempty"`
	Error        string `json:"error,omitempty"`
}

// SetAsideItem is a file or folder that a node keeps only for an operator.
type SetAsideItem struct {
	Node       int32  `json:"node"`
	LogDir     string `json:"logDir"`
	Path       string `json:"path"`
	Kind       string `json:"kind"`
	Bytes      int64  `json:"size"`
	ModifiedMs int64  `json:"modifiedTimestamp"`
}

// SetAsideTotal sums up items.
type SetAsideTotal struct {
	Items int   `json:"items"`
	Bytes int64 `json:"size"`
}

// Total sums up items.
func Total(items []SetAsideItem) SetAsideTotal {
	total := SetAsideTotal{Items: len(items)}
	for _, item := range items {
		total.Bytes += item.Bytes
	}
	return total
}
