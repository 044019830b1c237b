package node

import (
	"context"

	"github.com/redquorum/go-redlock/pool"
)

// standalone is a node whose keys are all on the server to which its address leads.
type standalone struct{ *pool.Pool }

func newStandalone(c pool.Config) (Node, error) {
	p, err := pool.New(c)
	if err != nil {
		return nil, err
	}
	return standalone{p}, nil
}

func (s standalone) Route(string) Route          { return s.Pool }
func (s standalone) Server(string) *pool.Pool    { return s.Pool }
func (s standalone) Servers() []*pool.Pool       { return []*pool.Pool{s.Pool} }
func (standalone) Refresh(context.Context) error { return nil }
