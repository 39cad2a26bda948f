// Uses the generated Go client: main URL KEY. It prints what it has read back as JSON.
package main

import (
	"context"
	"encoding/json"
	"net/http"
	"os"

	dunlin "example.org/dunlin/client"
)

func must[T any](value T, _ *http.Response, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	configuration := dunlin.NewConfiguration()
	configuration.Servers = dunlin.ServerConfigurations{{URL: os.Args[1]}}
	api := dunlin.NewAPIClient(configuration)
	ctx := context.WithValue(context.Background(), dunlin.ContextAccessToken, os.Args[2])

	user := dunlin.User{Name: dunlin.PtrString("ann")}
	created := must(api.UsersAPI.PostUsers(ctx).User(user).Execute())
	message := dunlin.Publish{Topic: dunlin.PtrString("lamps/1"), Payload: dunlin.PtrString("on")}
	must(api.MessagesAPI.PostMessages(ctx).Publish(message).Execute())
	must(api.ConfigAPI.GetConfig(ctx).Execute())

	// A newer node adds fields.
	var done dunlin.Done
	if err := json.Unmarshal([]byte(`{"count": 1, "newer": true}`), &done); err != nil {
		panic(err)
	}
	_ = json.NewEncoder(os.Stdout).Encode(map[string]any{
		"node":      must(api.NodeAPI.GetNode(ctx).Execute()).Name,
		"client":    must(api.ClientsAPI.GetClients(ctx).Execute()).Clients[0].ClientId,
		"createdMs": int64(created.GetCreatedMs()),
		"spool":     must(api.RulesAPI.GetRulesIdDefinition(ctx, "report").Execute()).SpoolBytesMax,
	})
}
