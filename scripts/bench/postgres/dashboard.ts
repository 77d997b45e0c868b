import type { Mesh } from '../../../src/node/index.ts'

/** The tables and queries of a dashboard. */

export const SHOPS = `create table shops as select i::int as shop, 'region ' || i % 8 as region from range(200) r(i)`
const GOALS = `create table goals as select (i % 200)::int as shop, date '2026-01-01' + (i // 200)::int as day,
  (hash(i) % 9000)::int as goal from range(73000) r(i)`
const DAYS = 30
const DAILY_ROWS = 100_000

export function salesOf(day: number, rows: number = DAILY_ROWS): string {
  return `select i as id, date '2026-01-01' + ${day} as day, (hash(i) % 200)::int as shop,
    (hash(i, 1) % 400000)::int as customer, (hash(i, 2) % 9999 / 100)::decimal(9, 2) as price
    from range(${day * DAILY_ROWS}, ${day * DAILY_ROWS + rows}) r(i)`
}

export async function createTables(mesh: Mesh): Promise<void> {
  await mesh.execute(`${SHOPS}; ${GOALS}; create table sales as ${salesOf(0)}`)
  for (let day = 1; day < DAYS; day++) await mesh.execute(`insert into sales ${salesOf(day)}`)
}

/** Each run has another literal, so that it reuses no result. */
export const SMALL_QUERIES = {
  'distinct values': run => `select distinct region from shops where shop <> ${run}`,
  'a small join': run =>
    `select region, sum(goal) from goals join shops using (shop) where goal > ${run} group by 1`,
  'one row by id': run => `select * from sales where id = ${(run * 99_991) % (DAYS * DAILY_ROWS)}`,
  'the first rows': run => `select *, ${run} as run from sales limit 100`,
  'the last days': run =>
    `select day, sum(price) from sales where day >= date '2026-01-28' and customer <> ${run} group by 1`,
} satisfies Record<string, (run: number) => string>

export function pageOf(run: number): string[] {
  return [
    ...Object.values(SMALL_QUERIES).map(query => query(run)),
    `select region, sum(price) from sales join shops using (shop) where customer <> ${run} group by 1`,
    `select count(distinct customer) from sales where customer <> ${run}`,
    `select ${run} + 1`,
  ]
}
