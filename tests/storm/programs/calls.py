"""calls.py burst COUNT | spawn TEXT | read JOB: Python calls. Exits with 3 on an error of gpl."""
import sys

import gpulayer


def main(action, argument):
    if action == "burst":
        function = gpulayer.function(assign_ahead=True, name="burst")(abs)
        futures = [function.submit(-number) for number in range(int(argument))]
        for number, future in enumerate(futures):
            assert future.result() == number
    elif action == "spawn":
        print(gpulayer.function(name=argument)(str).spawn(argument).id)
    else:
        print(gpulayer.job(int(argument) if argument.isdecimal() else argument).result(trust=True))


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except gpulayer.Error as error:
        print(repr(error), file=sys.stderr)
        sys.exit(3)
