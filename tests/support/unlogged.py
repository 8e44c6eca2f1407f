"""Unlogged relations of every kind, and how to tell that they are intact."""

from __future__ import annotations

from collections.abc import Callable

Ask = Callable[[str], object]

# A few dozen points fill a page of this index, so that it has many levels and splits.
CREATE = """
CREATE UNLOGGED TABLE public.carts (id serial PRIMARY KEY, at point, note text);
CREATE INDEX carts_at ON public.carts USING gist (at) WITH (fillfactor = 10);
CREATE INDEX carts_note ON public.carts USING hash (note);
INSERT INTO public.carts (at) SELECT point(n % 100, n / 100) FROM generate_series(1, 20000) n;
INSERT INTO public.carts (note) SELECT string_agg(md5(n::text), '') FROM generate_series(1, 2000) n;
CREATE EXTENSION amcheck SCHEMA public
"""
ROWS = 20001
COUNT = "SELECT count(*) FROM public.carts"
DIGEST = "SELECT md5(string_agg(c::text, '' ORDER BY id)) FROM public.carts c"
_MORE = "INSERT INTO public.carts (at) SELECT point(n % 100 + 0.5, n / 100) FROM generate_series(1, 20000) n"
_CHECKS = """
DO $$ BEGIN
  PERFORM public.bt_index_parent_check('public.carts_pkey', true);
  IF current_setting('server_version_num')::int >= 140000 THEN
    ASSERT NOT EXISTS (SELECT FROM public.verify_heapam('public.carts', check_toast => true)), 'the heap';
  END IF;
  SET LOCAL enable_seqscan = off;
  SET LOCAL enable_bitmapscan = off;
  ASSERT (SELECT count(*) FROM public.carts WHERE at <@ box '(-1,-1),(999,999)')
       = (SELECT count(at) FROM public.carts), 'the GiST index';
  ASSERT (SELECT count(*) FROM public.carts WHERE note = (SELECT max(note) FROM public.carts))
       = (SELECT count(note) FROM public.carts), 'the hash index';
END $$
"""


def assert_usable(ask: Ask) -> None:
    """Insert rows, which needs the sequence and splits index pages, and compare the indexes with the heap."""
    ask(_CHECKS)
    ask(_MORE)  # with a reset counter of fake LSNs, this never ends, and cannot be cancelled
    ask(_CHECKS)
