"""gpl dev --image, with a real sshd and stand-ins for the runtimes."""
import pytest
from image_cases import SessionCases
from test_image_gangs import lab_with


@pytest.fixture(scope="module", params=["apptainer", "docker"])
def lab(gpl, request):
    with lab_with(gpl, request.param) as machine:
        yield machine


class TestSessions(SessionCases):
    pass
