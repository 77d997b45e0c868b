/** The table of `bench -- changes`, and the rows that are merged into it. */

export const CHANGED_ROWS = 1_000

/** A row takes about 57 bytes in Parquet. @param id An expression of the row's number `i`. */
export function orders(count: number, id = 'i', status = 'open'): string {
  return `select ${id} as id, (hash(i) % 500000)::int as customer, timestamp '2026-01-01' + to_seconds(i) as placed,
    '${status}' as status, (hash(i, 1) % 99999 / 100)::decimal(9,2) as total, md5(i::varchar) as token,
    'Street ' || hash(i, 2) % 90000 as address from range(${count}) t(i)`
}

/** Evenly spread keys, which differ in each round. */
export function scattered(rows: number, round: number): string {
  const step = Math.floor(rows / CHANGED_ROWS)
  return orders(CHANGED_ROWS, `i * ${step} + ${(round * 7) % step}`, `round ${round}`)
}

export function newest(rows: number, round: number): string {
  return orders(CHANGED_ROWS, `${rows - 1 - round * CHANGED_ROWS} - i`, 'paid')
}
