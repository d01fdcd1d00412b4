package temporal

import (
	"strings"

	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// eventKind is the type of an event, and its field for the attributes.
type eventKind struct {
	typ   enumspb.EventType
	field protoreflect.FieldDescriptor
}

// eventKinds has the kinds of events by the name of their attributes.
var eventKinds = func() map[protoreflect.Name]eventKind {
	out := map[protoreflect.Name]eventKind{}
	fields := new(historypb.HistoryEvent).ProtoReflect().Descriptor().Oneofs().ByName("attributes").Fields()
	for i := range fields.Len() {
		name := fields.Get(i).Message().Name()
		if typ, err := enumspb.EventTypeFromString(strings.TrimSuffix(string(name), "EventAttributes")); err == nil {
			out[name] = eventKind{typ, fields.Get(i)}
		}
	}
	return out
}()

// record appends an event to the history, and returns its id. The attributes are filled from the other messages.
func (r *run) record(attributes proto.Message, from ...proto.Message) int64 {
	m := fill(attributes, from...).ProtoReflect()
	kind := eventKinds[m.Descriptor().Name()]
	e := &historypb.HistoryEvent{EventId: int64(len(r.events)) + 1, EventTime: timestamppb.Now(), EventType: kind.typ}
	e.ProtoReflect().Set(kind.field, protoreflect.ValueOfMessage(m))
	r.events = append(r.events, e)
	r.recorded++
	r.bytes += int64(proto.Size(e))
	if r.isBilled(e) {
		r.bill(1)
	}
	return e.GetEventId()
}

func (r *run) lastEvent() *historypb.HistoryEvent { return r.events[len(r.events)-1] }

// fill sets each empty field of a message to the first field with the same name and type in the others. Temporal's API names a
// field alike in the request or command, the event and the task.
func fill[M proto.Message](to M, from ...proto.Message) M {
	m := to.ProtoReflect()
	fields := m.Descriptor().Fields()
	for _, source := range from {
		source.ProtoReflect().Range(func(has protoreflect.FieldDescriptor, v protoreflect.Value) bool {
			f := fields.ByName(has.Name())
			if f != nil && !m.Has(f) && f.Kind() == has.Kind() && f.Message() == has.Message() && f.Enum() == has.Enum() {
				m.Set(f, v)
			}
			return true
		})
	}
	return to
}
