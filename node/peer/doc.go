// Package peer sends Kafka requests to another node, over one connection. Calls of [Client.Do] take turns. A follower
// keeps several requests in flight with a [Pipeline], which has the connection to itself until it ends.
//
//	Do --> wait for earlier calls --> dial if not connected to addr
//	   --> check which node that is
//	   --> write the request --> read and decode the response
//
//	request   size int32 | key int16 | version int16 | correlation id int32 | client id string
//	          | tags (flexible) | body
//	response  size int32 | correlation id int32 | tags (flexible) | body
//
// A Client has one buffer for requests and one for responses. A response points into its buffer, so it is
// valid only until any task calls Do again. Every length in a response is checked before it is used.
//
// A deadline normally covers the whole call. That suits a control request, whose caller would rather ask another node
// than wait. It does not suit a transfer of records: a response that needs longer than the timeout on a slow link would be
// dropped and requested again forever. Clients that copy data therefore call [Client.AllowSlowTransfers], after which a
// deadline limits only the time without progress.
//
// A failed exchange closes the connection, so that a late response cannot be mistaken for the next one.
// The Client never retries. Only the caller knows whether a request is safe to repeat, which node to try
// next and how long to back off.
package peer
