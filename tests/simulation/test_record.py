"""A long run of seeds may be ended and taken up again."""

from lab.simulator.__main__ import main, recorded, run_many


def test_seeds_that_are_on_record_count_as_done(tmp_path, monkeypatch, capsys):
    record = tmp_path / "seeds"
    done = run_many([1000], 1, None, record)
    assert recorded(record) == done

    monkeypatch.setattr("sys.argv", ["simulator", "--seeds", "1", "--record", str(record)])
    main()
    assert capsys.readouterr().out.startswith("1 seeds, ")
    assert recorded(record) == done
