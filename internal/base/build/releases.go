package build

// Source is the version that this source code has once it is released. tools/version reads this line.
const Source = "0.9.0"
