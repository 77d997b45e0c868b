import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { answerOf, difference, type Judge } from '../../../../scripts/bench/tpch/judge.ts'
import { parseSqlType } from '../../../../src/rows/types/duckdb-types.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { useTwins } from '../../../support/postgres/dialect/twins.ts'
import { QUESTIONS, smallTpch, tables } from '../../../support/sql/small-tpch.ts'
import { WAYS } from '../../../support/sql/ways.ts'

const twins = useTwins()
const mesh = createLocal()
const stack = new AsyncDisposableStack()
let judge: Judge

beforeAll(async () => {
  const generated = await smallTpch(stack)
  judge = generated.judge
  for (const [name, path] of Object.entries(tables)) {
    mesh.files.write(path, await readFile(join(generated.folder, path)))
    mesh.registerTable(name, path)
    const columns = await mesh.table(name).columns()
    twins.tables.set(
      name,
      columns.map(each => ({ name: each.name, type: parseSqlType(each.type) })),
    )
  }
}, 120_000)
afterAll(() => stack.disposeAsync())

test.for(QUESTIONS)(
  "question $number is right, and has as many steps as in Shoal's dialect",
  async ({ sql }) => {
    const options = { tuning: WAYS['by key'], asText: true }
    const translated = mesh.sql((await twins.print(sql)).sql, options)
    const plan = await translated.explain()
    expect(plan).not.toMatch(/whole.*because (?!it is small)/)
    expect(plan.match(/^\d+\./gm)).toEqual((await mesh.sql(sql, options).explain()).match(/^\d+\./gm))
    const wanted = await judge.answer(sql)
    expect(difference({ ...wanted, rows: (await answerOf(translated)).rows }, wanted)).toBeUndefined()
  },
)
