"""Reading report archives that other programs compressed."""

import gzip
import io
import tarfile

from manage.state.history.log_locations import unpack


def test_extra_gzip_header_field_is_skipped(tmp_path):
    (tmp_path / "log").write_text("a line\n")
    plain = io.BytesIO()
    with tarfile.open(fileobj=plain, mode="w") as archive:
        archive.add(tmp_path / "log", "n1/ha-log.txt")
    packed = gzip.compress(plain.getvalue())
    (tmp_path / "report").write_bytes(packed[:3] + b"\4" + packed[4:10] + b"\4\0AB\0\0" + packed[10:])
    unpack(tmp_path / "report", tmp_path)
    assert (tmp_path / "n1/ha-log.txt").read_text() == "a line\n"
