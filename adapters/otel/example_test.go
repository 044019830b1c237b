package redlockotel_test

import (
	"context"
	"fmt"
	"time"

	"go.opentelemetry.io/otel"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	redlockotel "github.com/redquorum/go-redlock/adapters/otel"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func Example() {
	// A program has an exporter and addresses of its own.
	recorder := tracetest.NewSpanRecorder()
	otel.SetTracerProvider(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder)))
	nodes, err := redlocktest.New(3)
	if err != nil {
		panic(err)
	}
	defer nodes.Close()

	observer, err := redlockotel.New("orders")
	if err != nil {
		panic(err)
	}
	defer observer.Close()
	locker, err := redlock.New(nodes.Addrs(), redlock.WithObserver(observer), redlock.WithNodeTimeout(5*time.Second))
	if err != nil {
		panic(err)
	}
	defer locker.Close()
	observer.Track(locker)

	ctx, request := otel.Tracer("shop").Start(context.Background(), "checkout")
	err = locker.Do(ctx, "order:42", func(context.Context, *redlock.Lock) error { return nil })
	if err != nil {
		panic(err)
	}
	request.End()

	for _, span := range recorder.Ended() {
		if span.Parent().Equal(request.SpanContext()) {
			fmt.Println("checkout >", span.Name())
		}
	}
	// Output:
	// checkout > redlock.wait
	// checkout > redlock.hold
}
