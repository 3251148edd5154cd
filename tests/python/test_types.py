"""The examples of the README, and the types."""

import re
from pathlib import Path

README = Path(__file__).parents[2] / "crates/python/README.md"


def test_the_examples_run_and_pass_mypy(python, as_documented, tmp_path):
    examples = re.findall(r"```python\n(.*?)```", README.read_text(), re.DOTALL)
    (tmp_path / "examples.py").write_text(as_documented("\n".join(examples)))
    (tmp_path / "cat.jpg").write_bytes(b"a cat")
    assert "2026/cat.jpg 5" in python("examples.py")
    assert (tmp_path / "copy.jpg").read_bytes() == b"a cat"
    assert "Success" in python("-m", "mypy", "--strict", "examples.py")


def test_the_stub_matches_the_native_module(python, tmp_path):
    # fsspec has no types, so mypy does not see the metaclasses of these. Their members are still compared.
    subclasses = "cairn._paths.Paths", "cairn._spec_files.FileReader", "cairn.filesystem.CairnFileSystem"
    (tmp_path / "allowed").write_text("\n".join(subclasses))
    assert "Success" in python("-m", "mypy.stubtest", "--allowlist", "allowed", "cairn")
