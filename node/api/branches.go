package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/danielgtaylor/huma/v2"

	"tandem/chaos/contain"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/branch"
)

// Branches meets the nodes of other branches. [branch.Watch] implements it.
type Branches interface {
	Others() []branch.Other
	Bookings(context.Context, core.BranchID, branch.Cursor) (branch.Bookings, error)
}

func (s *server) addBranches(api huma.API) {
	op := func(method, path, id, summary string) huma.Operation {
		return openapi.Tagged("nodes", openapi.Operation(api, method, path, id, summary, client.RoleAdmin))
	}
	openapi.Register(api, op(http.MethodGet, "/branches", "get-branches", "Show the cluster's branch, and the running nodes of other branches"), s.branches)
	openapi.Register(api, op(http.MethodPost, "/branches/resume", "resume-duties", "Turn on duties of a copy, or of a cluster that has stood down"), s.resumeDuties)
	openapi.Register(api, op(http.MethodGet, "/branches/{id}/bookings", "list-branch-bookings", "List the calls and payments that another branch has booked"), s.branchBookings)
	openapi.Register(api, op(http.MethodPost, "/branches/{id}/merge", "merge-branch", "Book the calls and the confirmed payments of another branch"), s.mergeBranch)
}

func (s *server) branches(context.Context, *Reading) (*object[client.Branches], error) {
	out := new(object[client.Branches])
	others := s.cfg.Branches.Others()
	s.cfg.State.View(func(st *fsm.State) { out.Index, out.Body = st.Index(), view.Branches(st, others) })
	return out, nil
}

type resumeDuties struct {
	Keyed
	Body client.Resumption
}

func (s *server) resumeDuties(ctx context.Context, in *resumeDuties) (*object[client.Done], error) {
	b := &fsm.ResumeDuties{Successor: branchID(in.Body.Successor)}
	for _, name := range in.Body.Duties {
		b.Duties |= core.DutyNamed(name)
	}
	b.Duties = cmp.Or(b.Duties, core.AllDuties)
	return s.commitAndConfirm(ctx, in.Key, b)
}

// branchID converts an identity that has passed the API's validation. The empty text gives 0.
func branchID(text string) core.BranchID {
	id, _ := strconv.ParseUint(text, 16, 64)
	return core.BranchID(id)
}

// OneBranch holds the identity of a branch from a URL path.
type OneBranch struct {
	ID string `path:"id" pattern:"^[0-9a-f]{16}$"`
}

type getBookings struct {
	OneBranch
	After string `query:"after" maxLength:"64" doc:"next from the previous page"`
}

func (s *server) branchBookings(ctx context.Context, in *getBookings) (*object[client.Bookings], error) {
	page, err := s.bookingsOf(ctx, in.ID, in.After)
	if err != nil {
		return nil, err
	}
	return &object[client.Bookings]{Body: view.Bookings(&page)}, nil
}

func (s *server) bookingsOf(ctx context.Context, id, after string) (page branch.Bookings, _ error) {
	var from branch.Cursor
	if _, err := fmt.Sscanf(after, view.CursorFormat, &from.CDR, &from.Payment); after != "" && err != nil {
		return page, problem.BadField("query.after", after, "is invalid: use next from the previous page")
	}
	if _, err := s.cfg.Cluster.ReadIndex(ctx); err != nil { // a stale state would list what has been booked as missing
		return page, s.unavailable(err)
	}
	page, err := s.cfg.Branches.Bookings(ctx, branchID(id), from)
	if errors.Is(err, branch.ErrNotMet) {
		return page, problem.NotFound("running node of branch %s", id).WithHint("start that branch's nodes, and look for them: tandem cluster branch show")
	} else if err != nil {
		return page, problem.New(http.StatusConflict, client.CodeConflict, "the bookings of branch %s cannot be read: %v", id, err).
			WithHint("a majority of that branch must run, or a copy that you have recovered from one of its nodes: tandem help restore")
	}
	return page, nil
}

type mergeBranch struct {
	OneBranch
	Body client.Merge
}

// mergeBranch books one page. Payments come first, so that the calls that they have paid for cause no arrears. Like
// [server.chargeExternal], it leaves the calls out of the audit trail.
func (s *server) mergeBranch(ctx context.Context, in *mergeBranch) (*object[client.Bookings], error) {
	page, err := s.bookingsOf(ctx, in.ID, in.Body.After)
	if err != nil {
		return nil, err
	}
	out := &object[client.Bookings]{Body: view.Bookings(&page)}
	for i := range page.Payments {
		if shown := &out.Body.Payments[i]; shown.State == client.BookingMissing && slices.Contains(in.Body.Payments, shown.Number) {
			b := page.Payments[i].TopUp
			b.Actor = authorOf(ctx).Name
			_, err := s.commit(ctx, "", &b)
			if shown.State, shown.Detail, err = bookingState(err); err != nil {
				return nil, err
			}
		}
	}
	failures := make([]error, len(page.Calls))
	var all contain.Group
	for i := range page.Calls {
		if shown := &out.Body.Calls[i]; shown.State == client.BookingMissing {
			all.Go(func() {
				r, err := s.propose(ctx, "", &page.Calls[i].Adopt)
				if shown.State, shown.Detail, failures[i] = bookingState(err); err == nil {
					shown.Charged = r.Fee
				}
			})
		}
	}
	all.Wait()
	return out, cmp.Or(failures...)
}

// bookingState returns the state of a booking whose command has ended with err. An error remains if the outcome is unknown.
func bookingState(err error) (state, detail string, _ error) {
	if p, ok := errors.AsType[*problem.Error](err); ok && p.Status < http.StatusInternalServerError {
		return client.BookingBlocked, p.Detail, nil
	}
	return client.BookingBooked, "", err
}
