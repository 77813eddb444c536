"""clean.py LOG PAGES: lists the pages of a log's successful requests. It fails on a blank line."""
import sys

with open(sys.argv[1]) as log, open(sys.argv[2], "w") as pages:
    for line in log:
        page, status = line.split()
        if status == "200":
            print(page, file=pages)
