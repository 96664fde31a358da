"""A long run of seeds can be interrupted and resumed."""

from tests.drivers.simulator.__main__ import main, recorded, run_many


def test_recorded_seeds_count_towards_the_total(tmp_path, monkeypatch, capsys):
    record = tmp_path / "seeds"
    done = run_many([1000], 1, None, record)
    assert recorded(record) == done

    monkeypatch.setattr("sys.argv", ["simulator", "--seeds", "1", "--record", str(record)])
    main()
    assert capsys.readouterr().out.startswith("1 seeds, ")
    assert recorded(record) == done
