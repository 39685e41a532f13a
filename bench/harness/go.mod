module harness

go 1.27.0
