-- The tables of the compared clients. These statements mean the same in PostgreSQL and in Shoal's dialect.
create table people (id integer, name text, country text, born date, active boolean, token text);
insert into people values
  (1, 'Ada O''Neil', 'IE', '1970-01-31', true, '00000000-0000-4000-8000-000000000001'),
  (2, 'Émile Roux', 'FR', '1984-02-29', true, 'f0000000-0000-4000-8000-000000000002'),
  (3, 'bo_lind', null, null, false, null),
  (4, 'Bo Lind', 'IE', '1999-12-31', true, '70000000-0000-4000-8000-000000000004');
-- A stored table has no column of the type uuid, but a view can.
create view authors as select id, name, country, born, active, token::uuid as token from people;

create table books (id integer, author_id integer, title text, pages integer, price numeric(9, 2), copies bigint,
  weight double precision, published timestamptz, tags text[], cover bytea);
insert into books values
  (1, 1, 'snake_case', 315, 19.90, 9007199254740993, 0.1246, '2025-12-31 23:30:07.75+00', array['code', 'style'], 'abc'),
  (2, 1, 'Snake Cases', 99, 10.05, 1200, 2, '2026-01-15 08:00:00+00', array['nature'], null),
  (3, 1, '100% "true"', 101, null, 0, null, '2026-03-29 01:30:00+00', array[]::text[], null),
  (4, 2, 'L''été', 480, 7.00, 35, 0.5, '2026-03-01 12:00:00.123+00', array['nature', 'a, b'], 'z'),
  (5, 2, 'C:\books', 12, 10.05, 7, 0.00001, null, null, null),
  (6, 3, 'SNAKE_CASE 2', 250, 120.50, 64000, 1.25, '2024-02-29 00:00:00+00', array['code'], null),
  (7, null, 'Anonymous', 77, 0.99, 3, 0.3, '2026-01-04 18:45:59+00', array['style'], null);

create table reviews (id integer, book_id integer, stars smallint, body text, written timestamp);
insert into reviews values
  (1, 1, 5, 'Clear', '2026-01-02 10:00:00'),
  (2, 1, 4, null, '2026-01-20 23:59:59.5'),
  (3, 1, 4, 'Too "long"', '2026-02-01 00:00:00'),
  (4, 2, 1, '', '2026-02-14 06:30:00'),
  (5, 4, 3, 'Très bien', '2026-03-08 02:30:00'),
  (6, 6, 2, 'See part_1', '2026-03-31 17:00:00');
