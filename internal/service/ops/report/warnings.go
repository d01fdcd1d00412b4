package report

import "fmt"

// Warning is something to tell beside an answer or an error.
type Warning struct {
	Text string `json:"text"`
	// Failed says that a part of the work could not be done. Other warnings are whole sentences.
	Failed bool `json:"failed,omitempty"`
}

// Warned is a part of every answer.
type Warned struct {
	Notices []Warning `json:"notices,omitempty"`
}

// TakeWarnings returns the warnings, and removes them from the answer.
func (w *Warned) TakeWarnings() []Warning {
	all := w.Notices
	w.Notices = nil
	return all
}

// AddWarnings adds warnings to the answer.
func (w *Warned) AddWarnings(all []Warning) { w.Notices = append(w.Notices, all...) }

// Tell adds a warning that is a whole sentence.
func (w *Warned) Tell(format string, args ...any) {
	w.Notices = append(w.Notices, Warning{Text: fmt.Sprintf(format, args...)})
}

// Fail adds a warning that a part of the work could not be done.
func (w *Warned) Fail(format string, args ...any) {
	w.Notices = append(w.Notices, Warning{Text: fmt.Sprintf(format, args...), Failed: true})
}
