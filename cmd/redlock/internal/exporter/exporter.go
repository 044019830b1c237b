// Package exporter shows the locks and nodes of a cluster to Prometheus and to
// engineers on call.
package exporter

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
)

//go:embed index.html page.css page.js
var files embed.FS

const (
	// checkEvery does not apply to a guard's pause, which is polled separately (see probeEvery) and
	// usually shows within about three seconds.
	checkEvery = 15 * time.Second // as often as Prometheus usually looks
	viewEvery  = time.Second
	writeLimit = 10 * time.Second // after which a viewer that does not read is cut off
)

// Serve answers on l until ctx ends. It shows the locks that match the pattern, listed every so often, and all nodes.
// Once it has accepted its arguments, it prints its URL to out. It begins no pause of the default guard.
func Serve(ctx context.Context, l net.Listener, locker *redlock.Locker, pattern string, every time.Duration, out io.Writer) error {
	ctx, stop := context.WithCancel(ctx)
	var helpers sync.WaitGroup
	defer helpers.Wait()
	defer stop()

	node.SetOf(locker).TakesNoLocks.Store(true)
	cluster := admin.Of(locker)
	board := NewBoard()
	board.settings = settingRows(node.SetOf(locker).Locker)
	notices, err := cluster.Watch(ctx, pattern, admin.WithInterval(every), admin.WithLeftOut(board.Count))
	if err == nil {
		_, err = fmt.Fprintf(out, "http://%s\n", l.Addr())
	}
	if err != nil {
		return errors.Join(err, l.Close())
	}

	helpers.Go(func() {
		for n := range notices {
			board.Take(n)
		}
	})

	helpers.Go(func() {
		prober := newProber(locker)
		// Check fails when ctx has ended.
		for report, err := cluster.Check(ctx); err == nil; report, err = cluster.Check(ctx) {
			board.Examine(report)
			prober.awaitPause(ctx, board.nextCheck())
		}
	})

	server := &http.Server{
		Handler:           board.Handler(l.Addr().(*net.TCPAddr).IP.IsLoopback()),
		ReadHeaderTimeout: writeLimit,
		BaseContext:       func(net.Listener) context.Context { return ctx }, // ends the streams of events
	}
	helpers.Go(func() {
		<-ctx.Done()
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeLimit)
		defer cancel()
		_ = server.Shutdown(limited)
		_ = server.Close() // whoever is left does not read
	})

	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Handler returns the page and the metrics. With local, Host must be localhost or an IP.
func (b *Board) Handler(local bool) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServerFS(files))
	mux.HandleFunc("GET /events", b.serveEvents)
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
		_, _ = io.WriteString(w, b.Metrics()) // A write fails only if the client has disconnected.
	})
	// The nodes do not count: restarting the exporter in an outage would only hide the outage.
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok\n") })

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		limit(w)
		// Any website can make its own name lead to 127.0.0.1, and have its visitor's browser read what is there.
		if host := (&url.URL{Host: r.Host}).Hostname(); local && host != "localhost" && net.ParseIP(host) == nil {
			http.Error(w, "The Host header must be localhost or an IP address.", http.StatusForbidden)
			return
		}

		// Only our own files, and no markup from a script.
		w.Header().Set("Content-Security-Policy", "default-src 'self'; frame-ancestors 'none'; "+
			"require-trusted-types-for 'script'; trusted-types 'none'")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		mux.ServeHTTP(w, r)
	})
}

// limit cuts the viewer off who does not read what is written now.
func limit(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeLimit)) // a test's writer may have none
}

// serveEvents sends a viewer what to show, again and again. Nothing is queued: a slow
// viewer gets fewer views.
func (b *Board) serveEvents(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // nginx would keep the events
	for r.Context().Err() == nil {
		text, _ := json.Marshal(b.View(r.FormValue("search"), r.FormValue("sort"))) // texts cannot fail
		limit(w)
		if _, err := fmt.Fprintf(w, "data: %s\n\n", text); err != nil || http.NewResponseController(w).Flush() != nil {
			return
		}

		select {
		case <-time.After(viewEvery):
		case <-r.Context().Done():
		}
	}
}
