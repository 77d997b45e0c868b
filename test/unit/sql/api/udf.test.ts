import { expect, test, vi } from 'vitest'
import { environmentOf } from '../../../../src/rdd/dataset/context.ts'
import type { Plan } from '../../../../src/rdd/plan/plan.ts'
import { createLocal, udf } from '../../../../src/sql/index.ts'
import { useLocalTable } from '../../../support/sql/local-table.ts'
import { WAYS } from '../../../support/sql/ways.ts'

const { mesh, rows } = useLocalTable()
const host = udf('VARCHAR', (url: string) => new URL(url).host)
const twice = udf('INTEGER', (n: number) => 2 * n)
const functions = { host, twice }
const failure = (code: string, text: RegExp) => ({ code, message: expect.stringMatching(text) })

/** The plans that a context runs from now on. */
function plansOf({ runner }: typeof mesh): () => Plan[] {
  const spy = vi.spyOn(runner, 'run')
  return () => spy.mock.calls.map(([plan]) => plan)
}

test('a query calls its own and the registered functions, by names in any case', async () => {
  const local = createLocal()
  local.registerFunction('Twice', twice)
  const sql = `select HOST('https://a.org/x') as h, "twice" /* ! */ (4) as n, (5).twice() as m`
  const query = local.sql(sql, { functions: { host } })
  expect([local.unregisterFunction('TWICE'), local.unregisterFunction('twice')]).toEqual([true, false])
  expect(await query.collect()).toEqual([{ h: 'a.org', n: 8, m: 10 }])
  await expect(local.sql('select twice(4)').collect()).rejects.toMatchObject(failure('SQL_INVALID', /twice/))
})

test.for([
  [() => udf('WORD' as never, () => null), /a udf cannot return the type 'WORD': expected one of/],
  [() => udf('INTEGER', 1 as never), /takes an SQL type and a function/],
  [() => udf('INTEGER', (async () => 1) as never), /mapAsync/],
  [() => udf('INTEGER', function* () {} as never), /mapAsync/],
  [() => udf('INTEGER', () => 1, { callsOnNull: 'yes' as never }), /true or false, not 'yes'/],
  [() => mesh.sql('select 1', { functions: { f: (() => 1) as never } }), /pass udf\('VARCHAR', f\)/],
  [() => mesh.registerFunction('my f', twice), /unlike 'my f'/],
] as const)('a wrong definition is refused at once: $1', ([define, message]) => {
  expect(define).toThrow(message)
})

test.for(['hash', 'coalesce', 'select'])('the name %s is taken by DuckDB', async name => {
  await expect(
    mesh.sql(`select ${name}(1)`, { functions: { [name]: twice } }).collect(),
  ).rejects.toMatchObject(failure('SQL_INVALID', /is a function or keyword of DuckDB/))
})

test('only the functions that a query calls are captured, and accumulators are refused', async () => {
  const [weak, calls] = [new WeakMap(), mesh.accumulator(0)]
  const own = {
    twice,
    refused: udf('BOOLEAN', () => weak.has(weak)),
    counts: udf('INTEGER', () => (calls.add(1), 1)),
  }
  const run = (sql: string) => mesh.sql(sql, { functions: own }).collect()
  expect(await run(`select twice(1) as refused, 'counts()' as t`)).toEqual([{ refused: 2, t: 'counts()' }])
  await expect(run('select refused()')).rejects.toMatchObject(failure('CLOSURE_REFUSED', /weak/))
  await expect(run('select counts()')).rejects.toMatchObject(failure('SQL_INVALID', /uses an accumulator/))
})

test('only the fragments that call a function carry it', async () => {
  mesh.files.write('/urls.csv', 'url,host\nhttp://a/1,x\n')
  const plans = plansOf(mesh)
  mesh.files.write('/urls2.csv', 'url,host\nhttp://a/2,y\n')
  const sql = `select host(url) as host, count(*)::int as n from '/urls*.csv' group by 1`
  expect(await mesh.sql(sql, { functions, tuning: WAYS['by key'] }).collect()).toEqual([{ host: 'a', n: 2 }])
  const carried = () =>
    plans()
      .at(-1)!
      .nodes.flatMap(node =>
        node.op === 'fragment' ? [node.fragment.settings.functions?.map(({ name }) => name)] : [],
      )
  expect(carried()).toEqual([['host'], undefined])
  await mesh.sql(`select host from '/urls.csv'`, { functions }).collect()
  expect(carried()).toEqual([undefined])
})

test('all steps and statements see the values captured when the action was called', async () => {
  let factor = 2
  const options = { functions: { scaled: udf('INTEGER', (n: number) => factor * n) } }
  const query = mesh.sql('select scaled(1) as n', options)
  factor = 3
  const results = [query.collect(), mesh.execute('select 1; select scaled(1) as n', options)] as const
  factor = 4
  expect([await results[0], await (await results[1]).table!.collect()]).toEqual([[{ n: 3 }], [{ n: 3 }]])
  expect(await query.collect()).toEqual([{ n: 4 }])
})

test('an error in a function has the stack of the user', async () => {
  const error = await mesh
    .sql(`select host('nowhere')`, { functions })
    .collect()
    .catch(thrown => thrown)
  expect(error).toMatchObject(failure('TASK_FAILED', /Invalid URL.*udf\.test\.ts:\d+.*'nowhere'/))
  expect(error.stack).not.toContain('src/sql')
})

test('statements call functions in their values and conditions', async () => {
  const script = `create table t partitioned by (id) as select twice(1) as id, 'x' as h;
    insert into t values (twice(2), host('http://b/')), (twice(3), 'c');
    update t set h = host('http://u/') where twice(id) = 4;
    delete from t where try(twice(id)) = 12;
    merge into t using (values (2), (4)) s(n) on id = twice(n)
      when matched and twice(n) > 0 then update set h = host('http://m/')
      when not matched then insert values (twice(n), 'new');
    copy (select twice(id) as id, h from t) to '/copied' (format parquet);
    explain select twice(id) from t;
    from '/copied' order by id`
  expect(await rows(script, { functions })).toEqual([
    [4, 'u'],
    [8, 'm'],
    [16, 'new'],
  ])
})

test('a view cannot call a function', async () => {
  const local = createLocal()
  local.registerFunction('twice', twice)
  await expect(local.execute('create view v as select twice(1) as n')).rejects.toMatchObject(
    failure('SQL_REFUSED', /a view cannot call the udf twice\(\)/),
  )
})

test('the planner never runs a function', async () => {
  await expect(mesh.sql('from range(twice(2))', { functions }).collect()).rejects.toMatchObject(
    failure('SQL_INVALID', /cannot compute a constant that planning needs/),
  )
})

test.for([1, 0])('execute() passes its job options to the inference of %i rows', async count => {
  const [plans, labels] = [plansOf(mesh), vi.spyOn(environmentOf(mesh).runner, 'run')]
  const s = { rows: mesh.range(count).map(n => ({ n })), types: { n: 'INT' } } as const
  await mesh.execute('from s', { tables: { s }, tags: ['t'], speculation: false, taskTimeoutMs: 50_000 })
  expect(new Set(plans().map(plan => plan.taskTimeoutMs))).toEqual(new Set([50_000]))
  for (const [, options] of labels.mock.calls)
    expect(options.labels).toMatchObject({ tags: ['t'], speculation: false })
})
