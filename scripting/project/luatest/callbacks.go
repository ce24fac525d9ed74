package luatest

// This file makes a test fail for the errors of callbacks that no reply carries: those of jobs, and of expiry triggers.

import (
	"context"
	"errors"

	"github.com/evald/evald/internal/wire/respclient"
)

// CallbackServer is a Server that knows which callbacks have failed.
type CallbackServer interface {
	// CallbackFailures returns the failures since its last call, oldest first.
	CallbackFailures(ctx context.Context) ([]CallbackFailure, error)
}

// CallbackFailure is the failure of a job, or of a trigger for an expiry or eviction.
type CallbackFailure struct {
	Name, Key string // of the registration and its event; Key may be unknown
	Error     string
}

func (r *runner) callbackFailures() ([]CallbackFailure, error) {
	if s, ok := r.server.(CallbackServer); ok {
		return s.CallbackFailures(r.ctx)
	}
	return nil, nil
}

// callbackError returns the new failures as one error, or nil.
func (r *runner) callbackError() (*replyError, error) {
	list, err := r.callbackFailures()
	if len(list) == 0 {
		return nil, err
	}
	e := &replyError{text: list[0].Error, callback: list[0].Name}
	for _, f := range list[1:] {
		e.others = append(e.others, replyError{text: f.Error, callback: f.Name})
	}
	return e, err
}

// forgetCallbackFailures keeps the cron jobs that have failed between two tests from being retried in the next one.
func (r *runner) forgetCallbackFailures() error {
	list, err := r.callbackFailures()
	for _, f := range list {
		if _, err := r.main.client.Do("TRIGGER", "CANCEL", f.Name, f.Key); err != nil && !errors.As(err, new(respclient.Error)) {
			return err
		}
	}
	return err
}

// addCallbackFailure lets the jobs that are due run, and fails a test that has left a failure unseen. If the test has failed
// already, the callback is the likely cause.
func (r *runner) addCallbackFailure(t *Result) {
	if r.lost != nil || t.Skipped != "" || t.Failure != nil && t.Failure.Cause != nil {
		return
	}
	if r.server.Own() && t.Failure == nil {
		if r.run.spoiled {
			r.hangUp()
		}
		if r.connect() != nil || r.runJobs(r.time) != nil { // the test may have stopped the server
			r.hangUp()
		}
	}
	switch e, err := r.callbackError(); {
	case err != nil:
		r.lost = err
	case e != nil && t.Failure == nil:
		e.line = r.run.declared
		t.Failure = r.unexpected(e)
	case e != nil:
		t.Failure.Cause = Cause(r.project, e.text)
	}
}
