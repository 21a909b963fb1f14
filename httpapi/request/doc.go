// Package request connects the pipeline in httpapi with the handlers in its sub-packages. A Route
// declares handlers. A handler receives a Context, reads the local replica or proposes a command, and
// returns a response.
//
// A handler never gets the state machine. Context.Scope reads one scope through a view that cannot write,
// and Context.Propose changes it through the log. A route that is not Route.Scoped also gets
// Context.Cluster, and may propose the commands of the cluster.
//
// A handler may run several times for one request: after apierror.ErrStale, or a refusal based on a
// replica that may lag, the pipeline passes a read barrier and starts over.
//
// # The parts of a request
//
// A Context consists of these values:
//
//	Input        the request as the client has sent it, and its connection
//	Action       the operation, the canonical path, the decoded fields and the mount
//	CallerState  the token of the caller, and the result of its admission
//	State        the replica at the time of the attempt, and how current it is
//	Outcome      the effects of the request
//	Notices      the warnings of the response
//
// A method of Context returns each of the following types, without an allocation. Three of them read,
// and cannot reach the request:
//
//	ScopeReader  reads one scope of the replica
//	Clock        converts cluster time to real time, and knows which deadlines are in doubt
//	Names        translates between stored keys and what the clients of a namespace see
//
// Five have a state of their own in the Context:
//
//	Pacer         gives costly work its turns and slots
//	Memory        reserves the memory for the response and for large values
//	Outbound      calls other systems and plugins, within the deadline
//	Wrapper       wraps the response
//	UndoRecorder  records what the request has ended, or has tried to end
//
// The others group the rules of one subject, and work on the values above:
//
//	Gatekeeper   admits the caller, and other tokens, through the gates
//	Meter        decides what the request costs in uses, budgets and quotas
//	KeyResolver  hashes the values of tokens, and follows rotations and imports
//	Tokens       finds tokens, and describes them to other systems
//	BatchTokens  decrypts and makes batch tokens
//	Selection    selects tokens by a filter
//	Entities     finds the entity of a login or a new token
//	Origins      tells where the caller came from, and which credentials it may obtain
//	Usage        counts the request for tokens that track their usage
//	Responder    writes the response
package request
