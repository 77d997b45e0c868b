import { beforeAll, describe, expect, test } from 'vitest'
import { testsPostgres, usePostgres } from '../../../support/postgres-server.ts'
import { connectTo, useListener } from '../../../support/postgres/use-listener.ts'

describe.runIf(testsPostgres)('a mirror of plain numerics', () => {
  const postgres = usePostgres()
  const server = useListener()
  const dashboard = () => connectTo(server.url(), 'shoal_pg')

  beforeAll(async () => {
    const { url, client } = postgres()
    await client.query(`
      create table sales (id int primary key, price numeric, items numeric, wide numeric(50, 3), hundreds numeric(5, -2), prices numeric[]);
      insert into sales values (1, 19.99, 12, 1.5, 1200, '{1.5,20}'), (2, 250, 2, 7, -100, '{}'), (3, 9876543210987654.33, 1, null, 0, null)`)
    await server.peer.mesh.mirrorPostgres(url, 'sales', { into: 'sales', sourceTypes: true })
    await server.peer.mesh.mirrorPostgres(url, 'sales', { into: 'untyped', sourceTypes: false })
  }, 120_000)

  async function expectSourceAnswer(sql: string, table = 'sales') {
    const [source, mirror] = [await connectTo(postgres().url), await dashboard()]
    expect(await mirror.values(sql.replace('sales', table))).toEqual(await source.values(sql))
  }

  test.for(['sales', 'untyped'])('multiplies the prices of %s', async table => {
    await expectSourceAnswer(
      'select round(sum(price * items), 2), round(avg(price * items), 2) from sales',
      table,
    )
  })

  test.for([
    'select price, prices, price * items, price + 1, -price, to_json(price) from sales order by id',
    'select round(sum(price * (1 - items / 100)), 4) from sales',
    `select wide, wide || ' EUR', hundreds, hundreds::text from sales where wide > 1 order by id`,
    `select round(price, 2) || ' EUR', price::numeric(20, 2)::text, to_char(items, 'FM990.00') from sales order by id`,
  ])('%s', sql => expectSourceAnswer(sql))

  test('more than 18 decimals need a DECIMAL in types, which stays a plain numeric', async () => {
    const { url, client } = postgres()
    await client.query('create table thirds as select unnest(array[1 / 3.0, 10, 9]) as share')
    const mirror = (types = {}) =>
      server.peer.mesh.mirrorPostgres(url, 'thirds', { into: 'thirds', sourceTypes: true, types })
    await expect(mirror()).rejects.toThrow(`types: { share: 'DECIMAL(38,20)' }`)
    await mirror({ share: 'DECIMAL(38,20)' })
    await expectSourceAnswer('select share from thirds order by share')
  })

  test('the type of a result has no modifier', async () => {
    const { fields } = await (await dashboard()).result('select price, prices from sales')
    expect(fields.map(({ dataTypeModifier }) => dataTypeModifier)).toEqual([-1, -1])
  })

  test.for([
    `price || ' EUR'`,
    'price::text',
    'concat(price * items)',
    `format('%s', price / 3)`,
    'sum(price)::text',
    'avg(price)::text',
    'sqrt(price)::text',
    'prices::text',
    `array_to_string(prices, ',')`,
    'to_json(price)::text',
    'row(price)',
  ])("refuses %s, which needs the source's scale", async item => {
    await expect((await dashboard()).values(`select ${item} from sales`)).rejects.toMatchObject({
      code: '0A000',
      message: expect.stringContaining('round'),
    })
  })

  test('without sourceTypes, a column has the text of a numeric(38, 18)', async () => {
    const { values } = await dashboard()
    expect(await values(`select price || ' EUR' from untyped where id = 1`)).toEqual([
      '19.990000000000000000 EUR',
    ])
  })

  test('a save into a plain numeric writes the decimals of its DECIMAL', async () => {
    const { url, client } = postgres()
    await client.query('create table saved (stored numeric, cents numeric)')
    await server.peer.mesh
      .sql('select price as stored, price::DECIMAL(38, 2) as cents from sales where id = 1')
      .saveToPostgres(url, 'saved')
    expect(await (await connectTo(url)).values('table saved')).toEqual(['19.990000000000000000', '19.99'])
  })
})
