import { readFile } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Duck } from '../../support/sql/duckdb.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'

/** Two replicas on five peers, so a peer lacks three fifths of each table. */
describe('SQL between machines', () => {
  // These tests measure the planner's choice of peers. On a loaded machine, a starved peer looks like one with a slow link, and
  // the scheduler would move its tasks away from their replicas, which trades traffic for time.
  const scheduler = { slowLinkFactor: 1e9, localityWaitMs: 60_000 }
  const cluster = useCluster(5, { throughProxies: true, scheduler })
  const tuning = { network: true, reuse: false }
  const rows = count =>
    `select nullif(i * 7919 % ${count}, 5) as id, i % 100 as kind, hash(i) as a, hash(i, 1) as b, hash(i, 2) as c from range(${count}) t(i)`
  const TABLES = {
    large: rows(640_000),
    medium: rows(480_000),
    small: rows(200_000),
    sorted: `from (${rows(400_000)}) where id > 0 order by id`,
    resorted: `from (${rows(300_000)}) where id > 0 order by id`,
  }
  const tables = Object.fromEntries(Object.keys(TABLES).map(name => [name, `/${name}.parquet`]))
  const sizes = new Map()
  let duck, mesh

  beforeAll(async () => {
    duck = await Duck.open()
    mesh = await cluster().connect()
    for (const [name, query] of Object.entries(TABLES)) {
      const path = duck.newPath('.parquet')
      await duck.query(`create table ${name} as ${query}; copy ${name} to '${path}' (row_group_size 12288)`)
      const content = await readFile(path)
      sizes.set(name, content.length)
      await mesh.fs.put(tables[name], content, { format: 'binary', partitionBytes: 2e6, replication: 2 })
    }
  })
  afterAll(() => duck[Symbol.asyncDispose]())

  /** Checks the answer. @returns the bytes between peers, as a fraction of the size of these tables */
  async function moved(sql, names, more = {}) {
    const { peers, links } = cluster()
    const sent = () =>
      peers.flatMap(from => peers.map(to => links.sentBytes(from.name, to.name))).reduce((a, b) => a + b)
    const table = mesh.sql(sql, { tables, tuning: { ...tuning, ...more } })
    // Plans first, so that the planner's reads of footers are not counted.
    await table.columns()
    const before = sent()
    // On a loaded machine any task may be slow, and a second attempt would fetch its input again.
    expect(await table.collect({ speculation: false })).toEqual(await duck.query(sql))
    return (sent() - before) / names.reduce((sum, name) => sum + sizes.get(name), 0)
  }

  test('a filtered scan transfers under 15% of the table, and does not fetch Bloom filters', async () => {
    const sql = `select max(a) as a, max(b) as b, max(c) as c, min(id) as id from large where kind = 7`
    expect(await moved(sql, ['large'], { wholeBytes: 0 })).toBeLessThan(0.15)
  })

  const all = (x, y) =>
    `select count(*) as n, ${['id', 'kind', 'a', 'b', 'c'].map(name => `bit_xor(hash(${x}.${name}, ${y}.${name})) as ${name}`).join(', ')}`
  test.each([
    ['of two large tables', `${all('l', 'm')} from large l join medium m using (id)`, ['large', 'medium']],
    [
      'with a smaller table',
      `${all('l', 's')} from large l left join small s using (id)`,
      ['large', 'small'],
    ],
    ['of sorted tables', `${all('a', 'b')} from sorted a join resorted b using (id)`, ['sorted', 'resorted']],
    [
      'with a filter',
      `${all('l', 'm')} from large l join medium m using (id) where m.kind < 95`,
      ['large', 'medium'],
    ],
    ['of type FULL', `${all('m', 's')} from medium m full join small s using (id)`, ['medium', 'small']],
    [
      'on two keys',
      `${all('l', 's')}, max(m.a) as m from large l join medium m using (id) left join small s on s.id = m.a % 300000`,
      ['large', 'medium', 'small'],
    ],
  ])('a join %s transfers less than three quarters of its input', async (_shape, sql, names) => {
    expect(await moved(sql, names)).toBeLessThan(0.75)
  })
})
