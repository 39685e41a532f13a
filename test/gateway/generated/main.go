// Uses every route that is not a stream, through the client that oapi-codegen generates into this package.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
)

// ok panics on an error, and prints the name of the response's type.
func ok[Response any](response *Response, err error) *Response {
	if err != nil {
		panic(err)
	}
	fmt.Println(strings.TrimSuffix(strings.TrimPrefix(fmt.Sprintf("%T", response), "*main."), "Response"))
	return response
}

func equal[Value comparable](got, want Value) {
	if got != want {
		panic(fmt.Sprintf("got %v, want %v", got, want))
	}
}

func main() {
	c, err := NewClientWithResponses(os.Args[1])
	equal(err, nil)
	x := context.Background()

	revision := ok(c.PutKeyWithTextBodyWithResponse(x, "go/a b", &PutKeyParams{Ttl: new("1h")}, "grün")).JSON200.Revision
	entry := Entry{Key: "go/a b", Value: "grün", Revision: revision}
	equal(string(ok(c.GetKeyWithResponse(x, "go/a b", nil)).Body), "grün")
	equal(*ok(c.GetKeyWithResponse(x, "go/a b", &GetKeyParams{As: new(GetKeyParamsAs("json"))})).JSON200, entry)
	equal((*ok(c.ListKeysWithResponse(x, &ListKeysParams{Prefix: new("go/")})).JSON200)[0], entry)
	equal(ok(c.GetKeyTtlWithResponse(x, "go/a b")).JSON200.Key, "go/a b")
	id := ok(c.CreateClientIdWithResponse(x)).JSON201.ClientId
	for range 2 {
		numbered := AddToKeyParams{Add: new(int64(5)), BrambleClientId: &id, BrambleSequence: new(int64(1))}
		equal(*ok(c.AddToKeyWithResponse(x, "go/n", &numbered)).JSON200.Value, 5)
	}
	refused := ok(c.DeleteKeyWithResponse(x, "go/n", &DeleteKeyParams{IfMatch: new(`"1"`)}))
	equal(refused.ApplicationproblemJSONDefault.Reason, "revision-differs")

	equal(ok(c.CreateLogWithResponse(x, "go", nil)).JSON201.Log, "go")
	equal(ok(c.AppendWithBodyWithResponse(x, "go", nil, "text/plain", strings.NewReader("one"))).JSON201.Offset, 0)
	writes := make([]Write, 5)
	equal(writes[0].FromPutWrite(PutWrite{Put: "go/b", Value: "1"}), nil)
	equal(writes[1].FromCasWrite(CasWrite{Cas: "go/c", Value: "1"}), nil)
	equal(writes[2].FromDeleteWrite(DeleteWrite{Delete: "go/b"}), nil)
	equal(writes[3].FromAddWrite(AddWrite{Add: "go/n"}), nil)
	equal(writes[4].FromAppendWrite(AppendWrite{Append: "go", Data: "two"}), nil)
	equal(*ok(c.WriteWithResponse(x, nil, writes)).JSON200.Results[3], 6)
	equal((*ok(c.ReadLogWithResponse(x, "go", &ReadLogParams{As: new(ReadLogParamsAs("json"))})).JSON200)[1].Data, "two")
	logs := *ok(c.ListLogsWithResponse(x, nil)).JSON200
	equal(logs[len(logs)-1].Log, "go")
	equal(ok(c.DeleteLogWithResponse(x, "go", nil)).JSON200.Log, "go")

	holder, waiter := strings.Repeat("c", 32), strings.Repeat("d", 32)
	lock := AcquireLeaseParams{Lock: "go", Ttl: new("1m"), Wait: new("0s")}
	token := ok(c.AcquireLeaseWithResponse(x, holder, &lock)).JSON200.Token
	equal(ok(c.AcquireLeaseWithResponse(x, waiter, &lock)).JSON202.Token, nil)
	equal(*ok(c.RenewLeaseWithResponse(x, holder, &RenewLeaseParams{Token: token}, RenewLeaseJSONRequestBody{})).JSON200.Token, *token)
	equal((*ok(c.ListLocksWithResponse(x, nil)).JSON200)[0].Holders[0].Token, *token)
	equal(ok(c.ReleaseLeaseWithResponse(x, waiter, ReleaseLeaseJSONRequestBody{})).JSON200.Lease, waiter)
	equal(ok(c.ForceReleaseWithResponse(x, "go", &ForceReleaseParams{UpToToken: token})).JSON200.Lock, "go")

	worker := strings.Repeat("f", 32)
	ok(c.CreateLogWithResponse(x, "go", nil))
	ok(c.AppendWithBodyWithResponse(x, "go", nil, "text/plain", strings.NewReader("job")))
	token = ok(c.JoinQueueWithResponse(x, "go", "q", worker, &JoinQueueParams{Ttl: new("1m")})).JSON200.Token
	claim := func() string {
		return *ok(c.ClaimJobWithResponse(x, "go", "q", worker, nil, ClaimOptions{Attempts: new(int64(1))})).JSON200.Claim
	}
	equal(ok(c.GiveBackJobWithResponse(x, "go", "q", claim())).StatusCode(), 200)
	equal(ok(c.FailJobWithResponse(x, "go", "q", claim(), Failure{Error: new("broken")})).JSON200.Parked, true)
	equal(ok(c.ListParkedJobsWithResponse(x, "go", "q", nil)).JSON200.Jobs[0].Error, "broken")
	equal(ok(c.RetryParkedJobsWithResponse(x, "go", "q", JobSelection{All: new(true)})).JSON200.Count, 1)
	equal(ok(c.CompleteJobWithResponse(x, "go", "q", claim(), nil, Completion{})).StatusCode(), 200)
	equal(ok(c.DropParkedJobsWithResponse(x, "go", "q", JobSelection{All: new(true)})).JSON200.Count, 0)
	equal(ok(c.GetBatchProgressWithResponse(x, "go", "q", nil)).JSON200.Total, 1)
	equal((*ok(c.ListQueuesWithResponse(x, nil)).JSON200)[0].Workers[0].Token, *token)
	equal(ok(c.LeaveQueueWithResponse(x, "go", "q", worker)).JSON200.Lease, worker)
	equal(ok(c.DeleteQueueWithResponse(x, "go", "q")).JSON200.Name, "q")

	equal(ok(c.BrowseKeysWithResponse(x, &BrowseKeysParams{Prefix: new("go/a")})).JSON200.Keys[0].Preview, "grün")
	equal(len(ok(c.ListRecipesWithResponse(x)).JSON200.Jobs), 0)
	equal(len(ok(c.ListServicesWithResponse(x)).JSON200.Jobs), 0)
	equal(ok(c.GetRecipeMetricsWithResponse(x)).JSON200.Omitted.Jobs, 0)
	equal(ok(c.GetTokenWithResponse(x)).ApplicationproblemJSONDefault.Reason, "token-unknown")

	equal(ok(c.GetIndexWithResponse(x, nil)).JSON200.Links["getStatus"], "v1/status")
	equal((*ok(c.GetDescriptionWithResponse(x)).JSON200)["openapi"], "3.1.0")
	equal(strings.Contains(string(ok(c.GetPythonClientWithResponse(x)).Body), "class Client"), true)
	equal(ok(c.ListProblemsWithResponse(x)).JSON200.OfTheGateway[0].Status, 400)
	equal(ok(c.GetStatusWithResponse(x)).JSON200.Numbers["connections"] > 0, true)
	equal(ok(c.GetReadinessWithResponse(x)).JSON200.Ready, true)
}
