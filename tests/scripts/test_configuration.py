"""The CMake configuration of the project."""
import pathlib
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[2]


def test_configuring_again_changes_no_compile_command(tmp_path):
    """A change would make the second scripts/build compile everything again."""
    def configure():
        subprocess.run(["cmake", "--preset", "release", "-B", tmp_path], cwd=ROOT, check=True, capture_output=True)
        return (tmp_path / "compile_commands.json").read_text().splitlines()
    assert configure() == configure()
