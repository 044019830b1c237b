package exporter_test

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/redquorum/go-redlock/cmd/redlock/internal/exporter"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// eventually bounds what takes no time on a machine that has nothing else to do.
const eventually = 30 * time.Second

// held is a lock on some nodes of five.
func held(kind admin.NoticeKind, name, owner string, nodes int) admin.Notice {
	s := &admin.Status{Name: name, State: admin.StateHeld, Nodes: make([]admin.NodeStatus, 5)}
	for i := range nodes {
		s.Nodes[i].Held = true
	}
	return admin.Notice{Kind: kind, At: time.Now(), Name: name, Owner: owner, TTL: 10 * time.Second, Status: s}
}

// report is what a check finds on three nodes, of which two are in order.
func report(third ...admin.Finding) *admin.Report {
	r := &admin.Report{}
	for _, addr := range []string{"redis1:6379", "redis2:6379"} {
		r.Findings = append(r.Findings, admin.Finding{Node: addr, What: "reach", Kind: admin.FindingReachable})
	}
	for _, f := range third {
		f.Node = "redis3:6379"
		r.Findings = append(r.Findings, f)
	}
	return r
}

var (
	reached = admin.Finding{What: "reach", Kind: admin.FindingReachable}
	evicts  = admin.Finding{What: "eviction", Level: admin.LevelError, Endangers: "exclusion", Kind: admin.FindingUnsafe}
	down    = admin.Finding{What: "reach", Kind: admin.FindingUnreachable, Level: admin.LevelError, Seen: "connection refused", Endangers: "availability", Fix: "start it"}
)

var (
	members = []admin.Member{
		{Node: "redis3:6379", Addr: "a:6379", Role: admin.RoleMaster, State: admin.MemberUp, Seen: "gets locks"},
		{Node: "redis3:6379", Addr: "b:6379", Role: admin.RoleReplica, State: admin.MemberDown, Seen: "refused"},
		{Node: "redis3:6379", Addr: "b:6379", Role: admin.RoleReplica, State: admin.MemberDown, Seen: "reset"},
	}
	verdict = admin.Verdict{NodeLoss: "yes", Restart: "no", Failover: "no", Flush: "no", FullMemory: "unknown", Advice: "guard it", AdviceFlags: "--flag", AdviceGo: "Option()"}
)

// Names are bytes that anybody may choose.
var hostile = []string{`<img src=x onerror=alert(1)>`, "quote\" back\\slash\nnewline", "\xff\xfe", "a\xffb", "{}", "other"}

var update = flag.Bool("update", false, "write what the tests of the dashboard and the alerts read")

func TestReadersAreCountedShownAndFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := exporter.NewBoard()
		n := held(admin.NoticeAcquired, "index", "readers", 5)
		n.Shared, n.Status.ReaderCount = true, 4
		n.Status.Readers = []admin.Reader{{Owner: "ann"}, {Owner: "bob"}, {Owner: "cy"}, {Owner: "dora"}}
		b.Take(n)
		time.Sleep(time.Hour)
		n.Kind, n.At, n.Held = admin.NoticeHeld, time.Now(), 5*time.Second
		b.Take(n)
		assert.Contains(t, b.Metrics(), `redlock_readers{name="index"} 4`)
		assert.Contains(t, b.Metrics(), `redlock_oldest_lock_seconds{name="index"} 5`)
		page, err := json.Marshal(b.View("dora", ""))
		require.NoError(t, err)
		assert.Contains(t, string(page), "readers (4): ann, bob, cy, …")
	})
}

// The tests of the dashboard and the alerts read this file with Prometheus's own parser.
func TestTheMetricsAreThoseThatTheDashboardAndTheAlertsUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := exporter.NewBoard()
		found := report(reached, evicts)
		found.Members, found.Verdict = members, verdict
		found.Findings = append(found.Findings, admin.Finding{Node: "redis3:6379", What: "holders", Level: admin.LevelError, Kind: admin.FindingUnsafe})
		found.Findings = append(found.Findings, admin.Finding{Node: "redis3:6379", What: "ttl", Level: admin.LevelInfo, Kind: admin.FindingDegraded})
		b.Examine(found)
		for i, name := range append([]string{"invoices:1", "invoices:2", "nightly"}, hostile...) {
			n := held(admin.NoticeAcquired, name, "db1", 5)
			n.Status.Waiters = i + 1
			b.Take(n)
			time.Sleep(time.Duration(i) * time.Second)
		}
		b.Take(held(admin.NoticeExpired, "invoices:2", "db1", 0))
		text := b.Metrics()
		const path = "../../../../adapters/prometheus/ruletest/testdata/exporter.txt"
		if *update {
			require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
		}
		want, err := os.ReadFile(path)
		require.NoError(t, err)
		assert.Equal(t, string(want), text, "if this is meant: go test ./cmd/redlock/internal/exporter -update")
	})
}

func TestTheNumberOfTimeSeriesIsBounded(t *testing.T) {
	b := exporter.NewBoard()
	for i := range 10000 {
		word := strings.Map(func(r rune) rune { return r - '0' + 'a' }, fmt.Sprint(i)) // without digits
		b.Take(held(admin.NoticeAcquired, word, "db1", 5))
		b.Take(held(admin.NoticeAcquired, fmt.Sprintf("order %d of 9b2c7d1e-aaaa-bbbb-cccc-dddddddddd%02d", i, i%100), "db1", 5))
	}
	text := b.Metrics()
	assert.Less(t, strings.Count(text, "\n"), 1000)
	assert.Contains(t, text, `redlock_locks_held{name="order * of *"} 10000`)
	assert.Contains(t, text, `redlock_locks_held{name="other"} 9901`)
}

// A clock can show the wrong time, and run at the wrong rate as well.
func TestFindingsWithTheSameLabelsAreOneTimeSeries(t *testing.T) {
	b := exporter.NewBoard()
	off, drifts := admin.Finding{What: "clock", Seen: "off"}, admin.Finding{What: "clock", Seen: "drifts"}
	off.Level, drifts.Level = admin.LevelWarning, admin.LevelWarning
	b.Examine(report(reached, off, drifts))
	assert.Equal(t, 1, strings.Count(b.Metrics(), `what="clock"`))
}

func TestLocksThatCannotBeSeenHaveNoMetrics(t *testing.T) {
	b := exporter.NewBoard()
	b.Take(held(admin.NoticeAcquired, "job", "db1", 5))
	b.Take(admin.Notice{Kind: admin.NoticeNoQuorum, Err: redlock.ErrNoQuorum})
	assert.NotContains(t, b.Metrics(), "redlock_locks_held{")
	assert.Contains(t, fmt.Sprint(tables(t, b.View("", ""))["verdict"]), "The locks below are old")
	b.Take(admin.Notice{Kind: admin.NoticeQuorum})
	assert.Contains(t, b.Metrics(), "redlock_locks_held{")
	assert.NotContains(t, fmt.Sprint(tables(t, b.View("", ""))["verdict"]), "old")
}

func TestTheVerdictSaysWhetherLocksCanBeAcquired(t *testing.T) {
	slow := admin.Finding{What: "round-trip", Level: admin.LevelWarning, Kind: admin.FindingDegraded}
	replica := admin.Finding{What: "role", Level: admin.LevelError, Kind: admin.FindingNoGrants}
	duplicate := admin.Finding{What: "duplicate", Level: admin.LevelError, Kind: admin.FindingNoVote}
	const works, fewer = "Locks work. 1 of 3 nodes may fail.", "Locks work, but only 2 of 3 nodes grant them. 0 more may fail."
	const unsafe = "Locks may not be safe: see the findings."
	for _, test := range []struct {
		want  []string
		third []admin.Finding
	}{
		{[]string{works}, []admin.Finding{reached}},
		{[]string{works}, []admin.Finding{reached, slow}},
		{[]string{fewer}, []admin.Finding{down}},
		{[]string{fewer}, []admin.Finding{reached, replica}},
		{[]string{works, unsafe}, []admin.Finding{reached, evicts}},
		{[]string{fewer, unsafe}, []admin.Finding{reached, duplicate}},
		{[]string{fewer, unsafe}, []admin.Finding{reached, replica, evicts}},
	} {
		b := exporter.NewBoard()
		b.Examine(report(test.third...))
		assert.Equal(t, test.want, column(tables(t, b.View("", ""))["verdict"], 1))
	}
}

func TestTheHeadlineCountsNoNodesIfAllFail(t *testing.T) {
	b := exporter.NewBoard()
	b.Examine(&admin.Report{Findings: []admin.Finding{down}})
	want := []string{"No lock can be acquired, because no node replies and accepts locks."}
	assert.Equal(t, want, column(tables(t, b.View("", ""))["verdict"], 1))
}

func TestTheHeadlineOfASingleNodeIsAboutItsServers(t *testing.T) {
	const up = admin.MemberUp
	for headline, test := range map[string]struct {
		nodeLoss admin.Survival
		states   []admin.MemberState
	}{
		"Locks work. They depend on a single node, which shows no replica.":                           {admin.SurvivalNo, nil},
		"Locks work. 3 of 3 servers are up. If a master fails, a replica must take over.":             {admin.SurvivalUnknown, []admin.MemberState{up, up, up}},
		"Locks work. 1 of 2 servers are known to be up. If a master fails, a replica must take over.": {admin.SurvivalUnknown, []admin.MemberState{up, admin.MemberUnknown}},
		"Locks work, but the loss of one more server can stop them. 1 of 2 servers are up.":           {admin.SurvivalNo, []admin.MemberState{up, admin.MemberSuspected}},
	} {
		b, found := exporter.NewBoard(), &admin.Report{Findings: []admin.Finding{reached}, Verdict: admin.Verdict{NodeLoss: test.nodeLoss}}
		for _, state := range test.states {
			found.Members = append(found.Members, admin.Member{State: state})
		}
		b.Examine(found)
		page := tables(t, b.View("", ""))
		assert.Equal(t, headline, page["verdict"][0][1])
		assert.Equal(t, test.nodeLoss == admin.SurvivalUnknown, strings.Contains(page["survives"][0][1], "do not show"))
	}
}

func TestThePageAdmitsThatAPauseHidesWaiters(t *testing.T) {
	b := exporter.NewBoard()
	b.Take(held(admin.NoticeFound, "job", "db1", 5))
	assert.Empty(t, tables(t, b.View("", ""))["unseen"], "the first check has not ended")

	paused := admin.Finding{Kind: admin.FindingPaused, Level: admin.LevelWarning, Pause: time.Hour}
	b.Examine(&admin.Report{Findings: []admin.Finding{reached, paused}})
	page := tables(t, b.View("", ""))
	assert.Contains(t, fmt.Sprint(page["unseen"]), "may be waiting")
	assert.Equal(t, []string{"≥ 0"}, column(page["locks"], 5))

	b.Examine(report(reached, paused))
	page = tables(t, b.View("", ""))
	assert.Empty(t, page["unseen"], "two of three nodes grant locks")
	assert.Equal(t, []string{"0"}, column(page["locks"], 5))
}

func TestNodesWithTheSameFindingShareARow(t *testing.T) {
	b := exporter.NewBoard()
	found := report(reached, down)
	for _, addr := range []string{"redis4:6379", "redis5:6379"} {
		again := down
		again.Node = addr
		found.Findings = append(found.Findings, again)
	}
	b.Examine(found)
	assert.Equal(t, [][]string{
		{"error", "reach", "connection refused. This endangers availability. To fix it, start it. Nodes: redis3:6379, redis4:6379, redis5:6379"},
	}, tables(t, b.View("", ""))["findings"])
}

func TestNodesInQuarantineDoNotCount(t *testing.T) {
	cluster := redlocktest.Start(t, 3)
	for i := range cluster.Len() {
		require.NoError(t, cluster.Node(i).Restart())
	}
	a, err := admin.New(cluster.Addrs(), redlock.WithNodeTimeout(eventually), redlock.WithRestartGuard(time.Hour))
	require.NoError(t, err)
	defer a.Close()
	found, err := a.Prepare(t.Context())
	require.NoError(t, err)
	b := exporter.NewBoard()
	b.Examine(found)
	assert.Regexp(t, "^The guard pauses new locks for another 1h1", tables(t, b.View("", ""))["verdict"][0][1])
}

// column returns one cell of each row.
func column(rows [][]string, i int) []string {
	var cells []string
	for _, row := range rows {
		cells = append(cells, row[i])
	}
	return cells
}

func TestLocksCanBeSearchedAndSorted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := exporter.NewBoard()
		b.Take(held(admin.NoticeFound, "b", "Carol", 5))
		time.Sleep(time.Minute)
		b.Take(held(admin.NoticeAcquired, "c", "alice", 3))
		short := held(admin.NoticeAcquired, "a", "bob", 5)
		short.TTL, short.Status.Waiters = time.Second, 7
		b.Take(short)
		b.Take(held(admin.NoticeAcquired, "gone", "bob", 5))
		b.Take(held(admin.NoticeReleased, "gone", "bob", 0))
		for order, want := range map[string][]string{
			"": {"b", "a", "c"}, "held": {"b", "a", "c"}, "ttl": {"b", "a", "c"}, "name": {"a", "b", "c"}, "holder": {"b", "c", "a"}, "waiters": {"a", "b", "c"},
		} {
			assert.Equal(t, want, column(tables(t, b.View("", order))["locks"], 1), order)
		}
		v := tables(t, b.View("CAROL", ""))
		assert.Equal(t, [][]string{{"ok", "b", "Carol", "1m0s", "0s", "0", "●●●●●"}}, v["locks"])
		assert.Equal(t, []string{"released", "acquired"}, column(tables(t, b.View("gone", ""))["events"], 2))

		foreign := held(admin.NoticeFound, "foreign", "", 5)
		foreign.TTL = time.Hour
		b.Take(foreign)
		assert.Equal(t, []string{"ok", "foreign", "(no label)", "0s", "1h0m0s", "0", "●●●●●"}, tables(t, b.View("", "ttl"))["locks"][3])
	})
}

func TestWhatIsShownIsBounded(t *testing.T) {
	b := exporter.NewBoard()
	for i := range 20000 {
		b.Take(held(admin.NoticeAcquired, fmt.Sprint(i), "db1", 5))
	}
	v := tables(t, b.View("", ""))
	require.Len(t, v["locks"], 101)
	assert.Equal(t, []string{"ok", "and 19900 more"}, v["locks"][100])
	assert.Len(t, v["events"], 20)
}

func BenchmarkViewOf20000Locks(b *testing.B) {
	board := exporter.NewBoard()
	for i := range 20000 {
		board.Take(held(admin.NoticeAcquired, fmt.Sprint("job:", i), fmt.Sprint("web", i%20), 5))
	}
	for b.Loop() {
		_, _ = json.Marshal(board.View("web1", ""))
	}
}

// pipes is a listener whose connections have no buffer: a viewer that does not read
// blocks the first write.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	conn, ok := <-p
	if !ok {
		return nil, net.ErrClosed
	}
	return conn, nil
}
func (p pipes) Close() error   { close(p); return nil }
func (p pipes) Addr() net.Addr { return &net.TCPAddr{} }

// get asks for a path.
func (p pipes) get(t *testing.T, path string) net.Conn {
	t.Helper()
	client, server := net.Pipe()
	p <- server
	_, err := io.WriteString(client, "GET "+path+" HTTP/1.1\r\nHost: localhost\r\n\r\n")
	require.NoError(t, err)
	return client
}

func TestAViewerThatDoesNotReadHoldsUpNobodyAndIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := exporter.NewBoard()
		listener := make(pipes)
		server := &http.Server{Handler: b.Handler(true)}
		go func() { _ = server.Serve(listener) }()
		slow, scraper, quick := listener.get(t, "/events"), listener.get(t, "/metrics"), listener.get(t, "/events")
		lines := bufio.NewScanner(quick)
		for i := range 30 {
			name := fmt.Sprint("job", i)
			b.Take(held(admin.NoticeAcquired, name, "db1", 5))
			for !strings.Contains(lines.Text(), `"`+name+`"`) {
				require.True(t, lines.Scan(), lines.Err())
			}
		}
		for _, viewer := range []net.Conn{slow, scraper} {
			_, err := viewer.Read(make([]byte, 1))
			require.ErrorIs(t, err, io.EOF, "it was cut off")
		}
		require.NoError(t, quick.Close())
		require.NoError(t, server.Close())
	})
}

func TestOnlyReadingIsPossibleAndNothingForeignIsLoaded(t *testing.T) {
	b := exporter.NewBoard()
	for _, path := range []string{"/", "/page.js", "/page.css", "/metrics", "/healthz"} {
		for method, want := range map[string]int{"GET": 200, "POST": 405, "DELETE": 405} {
			w := httptest.NewRecorder()
			b.Handler(false).ServeHTTP(w, httptest.NewRequest(method, path, nil))
			assert.Equal(t, want, w.Code, "%s %s", method, path)
			policy := w.Header().Get("Content-Security-Policy")
			assert.Contains(t, policy, "default-src 'self'")
			assert.NotContains(t, policy, "unsafe")
			assert.NotContains(t, w.Body.String(), "://", "another site")
		}
	}
}

// Any website can make its own name lead to 127.0.0.1, and then read what its visitor's browser can.
func TestOnlyThisMachineIsServedOnALoopbackAddress(t *testing.T) {
	b := exporter.NewBoard()
	for host, want := range map[string]int{
		"localhost:9379": 200, "localhost": 200, "127.0.0.1:9379": 200, "[::1]:9379": 200,
		"evil.example:9379": 403, "localhost.evil.example": 403, "127.0.0.1.evil.example": 403, "": 403,
	} {
		for _, path := range []string{"/", "/metrics"} {
			r := httptest.NewRequest("GET", path, nil)
			r.Host = host
			w := httptest.NewRecorder()
			b.Handler(true).ServeHTTP(w, r)
			assert.Equal(t, want, w.Code, "%q", host)
			w = httptest.NewRecorder()
			b.Handler(false).ServeHTTP(w, r)
			assert.Equal(t, 200, w.Code, "Prometheus on another machine uses a name")
		}
	}
}

func get(t *testing.T, url string) string {
	t.Helper()
	response, err := http.Get(url)
	require.NoError(t, err)
	body := response.Body
	defer body.Close()
	text, err := io.ReadAll(body)
	require.NoError(t, err)
	return string(text)
}

func TestTheExporterShowsNoTokenAndNoPasswordAndEndsWithItsViewers(t *testing.T) {
	const password = "hunter2secret"
	cluster := redlocktest.Start(t, 3)
	locker, err := redlock.New(cluster.Addrs(), redlock.WithOwner("db1"), redlock.WithNodeTimeout(eventually))
	require.NoError(t, err)
	defer locker.Close()
	lock, err := locker.Acquire(t.Context(), "job", redlock.WithTTL(time.Hour))
	require.NoError(t, err)

	// The third node repeats the password in an error.
	cluster.Node(2).SetError("ERR unknown command 'AUTH', with args beginning with: '"+password+"' ", "AUTH")
	addrs := cluster.Addrs()
	addrs[2] = "redis://:" + password + "@" + addrs[2]
	observer, err := redlock.New(addrs, redlock.WithNodeTimeout(eventually))
	require.NoError(t, err)
	defer observer.Close()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	url := "http://" + listener.Addr().String()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- exporter.Serve(ctx, listener, observer, "", admin.DefaultInterval, io.Discard) }()

	var seen string
	require.Eventually(t, func() bool {
		seen = get(t, url+"/metrics")
		return strings.Contains(seen, `redlock_locks_held{name="job"} 1`) && strings.Contains(seen, "redlock_quorum_margin 0")
	}, eventually, 10*time.Millisecond)
	request, err := http.NewRequestWithContext(t.Context(), "GET", url+"/metrics", nil)
	require.NoError(t, err)
	request.Host = "evil.example"
	refused, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	require.NoError(t, refused.Body.Close())
	assert.Equal(t, http.StatusForbidden, refused.StatusCode)

	response, err := http.Get(url + "/events")
	require.NoError(t, err)
	body := response.Body
	defer body.Close()
	view, err := bufio.NewReader(body).ReadString('\n')
	require.NoError(t, err)
	assert.Contains(t, view, `["ok","job","db1",`)
	assert.Contains(t, view, "AUTH")
	for _, secret := range []string{password, lock.Token()} {
		assert.NotEmpty(t, secret)
		assert.NotContains(t, seen+view, secret)
	}

	cancel()
	select {
	case err := <-ended:
		require.NoError(t, err)
	case <-time.After(eventually):
		require.Fail(t, "it does not end")
	}
	http.DefaultClient.CloseIdleConnections()
}

// tables returns a view as the page receives it.
func tables(t *testing.T, view json.Marshaler) (decoded map[string][][]string) {
	t.Helper()
	text, err := json.Marshal(view)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &decoded))
	return decoded
}

func TestAPauseIsNotShownAsAnOutage(t *testing.T) {
	addrs := redlocktest.Start(t, 1).Addrs()
	a, err := admin.New(addrs, redlock.WithNodeTimeout(eventually), redlock.WithFailoverGuard(time.Hour))
	require.NoError(t, err)
	defer a.Close()
	found, err := a.Prepare(t.Context())
	require.NoError(t, err)
	b := exporter.NewBoard()
	b.Examine(found)
	page := tables(t, b.View("", ""))
	assert.Contains(t, page["verdict"][0][1], "pauses new locks")
	assert.Equal(t, [][]string{{"warning", addrs[0], "paused"}}, page["nodes"])
	assert.Contains(t, b.Metrics(), `redlock_node_quarantined{node="`+addrs[0]+`"} 1`)
	assert.Contains(t, b.Metrics(), `redlock_node_up{node="`+addrs[0]+`"} 1`)
}

func TestAPauseCountsDownAndAppearsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, found := exporter.NewBoard(), &admin.Report{}
		for i, left := range []time.Duration{time.Hour, 78735 * time.Millisecond, 10 * time.Second} {
			addr := fmt.Sprint("redis", i)
			found.Findings = append(found.Findings, admin.Finding{Node: addr, Kind: admin.FindingReachable},
				admin.Finding{Node: addr, Kind: admin.FindingPaused, Level: admin.LevelWarning, What: "pause", Pause: left})
		}
		b.Examine(found)
		time.Sleep(2 * time.Second)
		page := tables(t, b.View("", ""))
		require.Len(t, page["verdict"], 1)
		assert.Contains(t, page["verdict"][0][1], "another 1m17s,", "then two of three nodes grant locks")
		assert.Empty(t, page["findings"])
		assert.Contains(t, b.Metrics(), `redlock_node_pause_seconds{node="redis2"} 8`+"\n")

		b.Examine(report(reached, found.Findings[5]))
		assert.Contains(t, tables(t, b.View("", ""))["verdict"][1][1], "pauses 1 of 3 nodes for another 10s.")
	})
}

func TestThePageShowsTheMembersTheVerdictAndTheAdvice(t *testing.T) {
	b, found := exporter.NewBoard(), report(reached)
	found.Members, found.Verdict = members, verdict
	found.Verdict.AdviceRunFlags = "--ttl"
	found.Assumes = []string{"DNS is quick"}
	b.Examine(found)
	page := tables(t, b.View("", ""))
	assert.Contains(t, page["verdict"][1][1], "not in order")
	assert.Equal(t, []string{"warning", "b:6379", "replica", "down", "refused"}, page["members"][2])
	assert.Equal(t, []string{"node", "redis3:6379"}, page["members"][0])
	assert.Equal(t, []string{"yes", "no", "no", "no", "unknown"}, column(page["survives"], 2))
	assert.Equal(t, []string{"guard it", "--flag", "--ttl", "Option()", "DNS is quick"}, column(page["advice"], 2))

	found.Verdict.AdviceEnv = "export A=1"
	b.Examine(found)
	assert.Equal(t, []string{"guard it", strings.Join(exporter.AboutVariables(""), "; "), "export A=1", "Option()", "DNS is quick"}, column(tables(t, b.View("", ""))["advice"], 2))
}

func TestTheHeadlineSaysIfTheSetupCouldNotBeJudged(t *testing.T) {
	const unjudged = " The setup could not be judged: see the findings and the accidents."
	for _, test := range []struct {
		found   *admin.Report
		verdict admin.Verdict
		want    []string
	}{
		{&admin.Report{Findings: []admin.Finding{reached}}, admin.Verdict{Failover: "unknown"}, []string{"warning", "Locks work. They depend on a single node." + unjudged}},
		{report(reached), admin.Verdict{FullMemory: "unknown"}, []string{"warning", "Locks work. 1 of 3 nodes may fail." + unjudged}},
		{report(down), admin.Verdict{Restart: "unknown"}, []string{"warning", "Locks work, but only 2 of 3 nodes grant them. 0 more may fail."}},
		{report(reached), admin.Verdict{NodeLoss: "unknown"}, []string{"ok", "Locks work. 1 of 3 nodes may fail."}},
	} {
		b := exporter.NewBoard()
		test.found.Verdict = test.verdict
		b.Examine(test.found)
		assert.Equal(t, [][]string{test.want}, tables(t, b.View("", ""))["verdict"])
	}
}

func TestThePageNamesTheKeyPrefixAndTheGuardsOfBothLists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := redlocktest.StartPiped(t, 2)
		old, err := redlock.New(c.Addrs()[:1], redlock.WithDialer(c.Dial))
		require.NoError(t, err)
		defer old.Close()
		conn := serve(t, c, c.Addrs()[1:], redlock.WithKeyPrefix("lock:"), redlock.WithFailoverGuard(time.Minute),
			redlock.WithFailoverDelay(20*time.Second), redlock.WithPrevious(old)).get(t, "/events")
		defer conn.Close()
		lines := bufio.NewScanner(conn)
		for !strings.HasPrefix(lines.Text(), "data: ") {
			require.True(t, lines.Scan(), lines.Err())
		}
		assert.Equal(t, [][]string{
			{"info", "Key prefix", `"lock:"`},
			{"info", "Guard", "failover guard of 1m0s and failover delay of 20s"},
			{"info", "Previous key prefix", "none"},
			{"info", "Previous guard", "default failover guard"},
		}, tables(t, json.RawMessage(strings.TrimPrefix(lines.Text(), "data: ")))["settings"])
	})
}

func TestANodeThatIsDownDoesNotExcuseOneThatHidesItsSettings(t *testing.T) {
	previous := down
	previous.List = admin.ListPrevious
	for _, findings := range [][]admin.Finding{{reached, previous}, {reached, {What: "info"}, down}} {
		assert.True(t, exporter.Unjudged(&admin.Report{Findings: findings, Verdict: admin.Verdict{FullMemory: "unknown"}}), findings)
	}
}

func TestAnAdvisedToleranceComesWithTheWaitOfJobs(t *testing.T) {
	assert.Regexp(t, `--long-window --wait 15s `, exporter.AboutVariables("export REDLOCK_TTL=30s\nexport REDLOCK_OUTAGE_TOLERANCE=15s\n"))
	assert.NotRegexp(t, `--wait`, exporter.AboutVariables("export REDLOCK_TTL=30s\nexport REDLOCK_OUTAGE_TOLERANCE=0s\n"))
}
