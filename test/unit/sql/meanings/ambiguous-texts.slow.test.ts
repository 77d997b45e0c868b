import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

/** A value of a CSV file that has two readings is never taken for a date or number. */

describe.each([
  { text: '03/04/2026', type: 'DATE', named: 'dateformat', call: 'month', constant: `'2026-03-04'` },
  { text: '1.200', type: 'DOUBLE', named: 'decimal_separator', call: 'sum', constant: '1200' },
])('$text', ({ text, type, named, call, constant }) => {
  const content = `k;v\na;${text}\n`
  const local = () => createLocal({ files: { '/t.csv': content }, onWarning() {} })

  test.each([
    `select v::${type} from '/t.csv'`,
    `select ${call}(w) from (select v as w from '/t.csv')`,
    `select max(v) from '/t.csv'`,
    `from '/t.csv' where v = ${constant}`,
    `from '/t.csv' where v > ${constant}`,
    `from '/t.csv' order by v`,
    `insert into t from '/t.csv'`,
    `merge into t using '/t.csv' s using (k) when not matched then insert *`,
    `update t set v = s.v from '/t.csv' s where s.k = t.k`,
    `from read_csv('/t.csv', schema = {v: '${type}'})`,
  ])('fails %s, and names the option', async sql => {
    await using mesh = local()
    await mesh.execute(`create table t (k text, v ${type}); insert into t values ('a', null)`)
    await expect(
      /^(?:insert|merge|update)/.test(sql) ? mesh.execute(sql) : mesh.sql(sql).collect(),
    ).rejects.toThrow(named)
  })

  test('fails a save and a cast of a DataFrame', async () => {
    await using mesh = local()
    await mesh.execute(`create table t (k text, v ${type})`)
    const df = mesh.read.csv('/t.csv')
    await expect(df.saveAsTable('t', { mode: 'append' })).rejects.toThrow('several readings')
    await expect(df.select(e => ({ v: e.v.cast(type) })).collect()).rejects.toThrow('several readings')
  })

  test('fails a save and a query of csv()', async () => {
    await using mesh = local()
    await mesh.execute(`create table t (k text, v ${type})`)
    const rows = mesh.csv('/t.csv', { header: true, types: true })
    const option = type === 'DATE' ? `{ dateFormat: '%m/%d/%Y' }` : `{ decimal: ',' }`
    await expect(rows.saveAsTable('t', { mode: 'append' })).rejects.toThrow(option)
    await expect(mesh.sql(`select v::${type} from r`, { tables: { r: rows } }).collect()).rejects.toThrow(
      option,
    )
    await rows.saveAsTable('texts')
    expect(await mesh.sql('select v from texts').collect()).toEqual([{ v: text }])
  })

  test('fails a save of csv() after functions, unless they have converted it', async () => {
    await using mesh = local()
    await mesh.execute(`create table t (k text, v ${type}, w ${type})`)
    const rows = mesh.csv<{ k: string; v: string }>('/t.csv', { header: true, types: true })
    const append = { mode: 'append' } as const
    for (const passed of [
      rows.repartition(2),
      rows.filter(({ k }) => k === 'a'),
      rows.map(({ v }) => ({ w: v })),
    ])
      await expect(passed.saveAsTable('t', append)).rejects.toThrow('"v" is text, because')
    const converted = rows.map(({ v }) => ({ v: v.replace('.', '').split('/').reverse().join('-') }))
    await converted.saveAsTable('t', append)
    expect(await mesh.sql('select v from t').collect()).toEqual([
      { v: type === 'DATE' ? new Date('2026-04-03') : 1200 },
    ])
  })

  test('can be used as a text', async () => {
    await using mesh = local()
    await mesh.execute(`create table t as from '/t.csv' where v = '${text}' and v like '%0%' order by k`)
    expect(await mesh.sql(`select v from t`).collect()).toEqual([{ v: text }])
    expect(await mesh.sql(`summarize '/t.csv'`).count()).toBe(2)
    expect(await mesh.read.csv('/t.csv').dropDuplicates('k').select('v').collect()).toEqual([{ v: text }])
    expect(await mesh.sql(`from '/t.csv' order by replace(v, '.', '')`).count()).toBe(1)
  })
})
