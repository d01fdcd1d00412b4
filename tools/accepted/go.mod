module github.com/ichor-project/ichor/tools/accepted

go 1.26.5
