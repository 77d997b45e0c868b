import type { Mesh } from '../../../src/index.ts'
import { NO_REUSE, type Job } from './job.ts'

/** Plans as for several machines. The thresholds shrink with the tables, so that these get the plans of large ones. */
const TUNING = {
  ...NO_REUSE.tuning,
  network: true,
  wholeBytes: 2 ** 20,
  broadcastBytes: 4 * 2 ** 20,
  mergeRows: 20_000,
}

/** Sales and their items are stored in the order of `sale`. Two of three buyers have bought nothing. */
const TABLES = {
  buyers: `select i as buyer, i % 25 as country, md5(i::varchar) as address from range(360000) t(i)`,
  sales: `select i as sale, (hash(i) % 120000 * 3)::bigint as buyer, date '2020-01-01' + (hash(i, 1) % 2000)::int as day,
    hash(i, 2) % 100000 as total from range(1000000) t(i)`,
  items: `select i // 3 as sale, (hash(i) % 20000)::bigint as product, hash(i, 1) % 100000 as price
    from range(3000000) t(i)`,
  products: `select i as product, i % 40 as brand from range(20000) t(i)`,
}

const QUERIES = {
  'broadcast-join': `select brand, sum(price) as paid from items join products using (product) group by 1 order by 1`,
  'range-join': `select year(day) as sold, sum(price) as paid, max(total) as most from items join sales using (sale)
    group by 1 order by 1`,
  'shuffle-join': `select count(*) as pairs, sum(price) as paid, max(day) as last
    from items join sales on sales.sale = items.product * 50 + price % 50`,
  'chain-join': `select country, brand, sum(price) as paid
    from items join sales using (sale) join buyers using (buyer) join products using (product)
    where brand < 10 group by 1, 2 order by 1, 2`,
  'outer-join': `select bought, count(*) as n
    from (select buyer, count(sale) as bought from buyers left join sales using (buyer) group by 1) group by 1 order by 1`,
  'anti-join': `select country, count(*) as n, min(address) as first from buyers
    where not exists (from sales where sales.buyer = buyers.buyer) group by 1 order by 1`,
  window: `select count(*) as n
    from (select day - lag(day) over (partition by buyer order by day) as gap from sales) where gap > 30`,
  groups: `select product, price % 50 as band, sum(price) as paid from items group by 1, 2 order by 3 desc, 1, 2 limit 10`,
}

async function createTables(mesh: Mesh): Promise<void> {
  for (const [name, select] of Object.entries(TABLES))
    await mesh.execute(`create table if not exists ${name} as ${select}`)
}

export const NETWORK_JOBS: readonly Job[] = Object.entries(QUERIES).map(([name, sql]) => ({
  name: `network/${name}`,
  prepare: ({ mesh }) => createTables(mesh),
  run: ({ mesh }) => mesh.sql(sql, { tuning: TUNING, asText: true }).collect(),
}))
