import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { hasDeltalake, python } from '../../support/sql/deltalake.ts'
import { blocksOf } from '../../support/readme-blocks.ts'
import { waitFor } from '../../support/wait-for.ts'
import { childrenOf, isAlive } from '../../support/processes.ts'

/** The examples below the opening of docs/guides/http.md, on a mesh that the command line has started. */

const DOCUMENTED_URL = 'http://127.0.0.1:4040/'
/** The file that the opening stores. */
const SALES = '/shops/sales.csv'
const BLOCKS = blocksOf(readFileSync(new URL('../../../docs/guides/http.md', import.meta.url), 'utf8'))

const mesh = new CliMesh('http-sql')
let url: string
let token: string

beforeAll(async () => {
  await mesh.up('--peers', '1', '--http', '127.0.0.1:0')
  ;({ url, token } = await mesh.json<{ url: string; token: string }>('open'))
  const stored = await fetch(`${url}webhdfs/v1${SALES}?op=CREATE&data=true&token=${token}`, {
    method: 'PUT',
    body: 'shop,amount\nnorth,3\nsouth,4\nnorth,5\n',
  })
  if (!stored.ok) throw new Error(await stored.text())
})

afterAll(() => mesh[Symbol.asyncDispose]())

/** The example in this language, aimed at this test's peer, and the output that follows it. */
function example(language: string): { code: string; output: string } {
  const at = BLOCKS.findIndex(block => block.language === language)
  const { code } = BLOCKS[at]!
  expect(code.match(/https?:\/\/[^/]*\//g)).toEqual([DOCUMENTED_URL])
  return { code: code.replace(DOCUMENTED_URL, url), output: BLOCKS[at + 1]!.code }
}

async function post(sql: string): Promise<Response> {
  const headers = { authorization: `Bearer ${token}` }
  return await fetch(`${url}api/v1/sql`, { method: 'POST', headers, body: JSON.stringify({ sql }) })
}

test('`shoal token` issues tokens with a scope and a lifetime', async () => {
  const statusOf = async (given: string, path: string): Promise<number> =>
    (await fetch(`${url}${path}?token=${given}`, { method: 'HEAD' })).status
  const metrics = (await mesh.run('token', '--scope', 'metrics')).stdout.trim()
  expect([await statusOf(metrics, 'metrics'), await statusOf(metrics, 'sql')]).toEqual([200, 403])
  const read = await mesh.json<{ token: string; expiresMs: number }>('token', '--scope=read', '--expires=30d')
  expect(await statusOf(read.token, 'sql')).toBe(200)
  expect((read.expiresMs - Date.now()) / 86_400_000).toBeCloseTo(30, 1)
  for (const args of [['--expires=1d'], ['--scope=write'], ['--scope=read', '--expires=30']])
    expect(await mesh.run('token', ...args), args.join(' ')).toMatchObject({ code: 2, stdout: '' })
})

test("the guide's first query returns the documented JSON", async () => {
  const response = await post(`select shop, sum(amount) as total from '${SALES}' group by all order by all`)
  expect(await response.text()).toBe(BLOCKS.find(({ language }) => language === 'json')!.code)
})

test.runIf(hasDeltalake)("the guide's pandas example prints the documented output", async () => {
  const { code, output } = example('python')
  const setup = "import os, sys; os.environ.update(SHOAL_TOKEN=sys.argv[1], no_proxy='*')"
  expect(await python(`${setup}\n${code}`, token)).toBe(output)
})

test('after a key rotation, the old token is rejected and the new one runs queries', async () => {
  await mesh.json('key', 'rotate')
  expect((await post('select 1')).status).toBe(401)
  ;({ token } = await mesh.json<{ token: string }>('open'))
  expect((await post(`from '${SALES}'`)).status).toBe(200)
})

test('a peer caches results, unless it is started with --no-result-cache', async () => {
  const hitsOfRepeat = async (): Promise<string | undefined> => {
    for (const _ of [1, 2]) expect((await post('select 42')).status).toBe(200)
    const metrics = await (await fetch(`${url}metrics?token=${token}`)).text()
    return /outcome="hit"} (\d+)/.exec(metrics)?.[1]
  }
  expect(await hitsOfRepeat()).toBe('1')
  await mesh.run('down')
  await mesh.up('--peers', '1', '--http', '127.0.0.1:0', '--no-result-cache')
  url = (await mesh.json<{ url: string }>('open')).url
  expect(await hitsOfRepeat()).toBe('0')
})

test.each([
  ['when it is planned', 'select cont(*) from T'],
  ['when its rows are computed', "select ('x' || n)::int from T"],
  ['with a very long message', "select error(repeat('x', 20000) || n) from T"],
])('if the query of a script fails %s, the error lists the writes before it', async (_, query) => {
  const script = `create or replace table T as select 1 as n; insert into T values (2); ${query}`
  const effects = /took effect.*\n  statement 1: \w+ the table T.*\n  statement 2: inserted 1 row into T/
  expect(await (await post(script)).json()).toMatchObject({
    error: { message: expect.stringMatching(effects) },
  })
  expect(await mesh.run('sql', script)).toMatchObject({ code: 1, stderr: expect.stringMatching(effects) })
})

test('the query process ends when its peer is killed', async () => {
  await post('select 1')
  const [[name, pid]] = [...mesh.pids()] as [[string, number]]
  const children = childrenOf(pid, 'query-main')
  expect(children).toHaveLength(1)
  mesh.kill(name)
  await waitFor('the end of the query process', () => !isAlive(children[0]!, 'query-main'))
})
