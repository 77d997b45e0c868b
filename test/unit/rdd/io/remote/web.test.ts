import type { RequestListener } from 'node:http'
import { inspect } from 'node:util'
import { brotliCompressSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { serve, withLimits } from '../../../../support/rdd/use-s3.ts'
import { createLocal } from '../../../../../src/sql/index.ts'

const LINES = ['n,text', ...Array.from({ length: 3000 }, (_, n) => `${n},é${n}`)]
const CSV = Buffer.from(LINES.join('\n'))
const SIGNATURE = 'fields=a,b&signature=0123456789abcdef'

/** Serves ranges, and ignores conditions. */
function ranged(validators: Record<string, string>, content = CSV): RequestListener {
  return ({ headers }, response) => {
    const [, first, last] = /(\d+)-(\d+)/.exec(headers.range ?? '') ?? []
    if (first === undefined) response.writeHead(200, validators).end(content)
    else if (content.length === 0) response.writeHead(416).end()
    else
      response
        .writeHead(206, { ...validators, 'content-range': `bytes ${first}-${last}/${content.length}` })
        .end(content.subarray(Number(first), Number(last) + 1))
  }
}

test.each(['etag', 'last-modified'])(
  'a file is read by ranges behind redirects, and pinned by its %s',
  async header => {
    using _limits = withLimits({ blockBytes: 10_000 })
    const versionOf = (day: number): string =>
      header === 'etag' ? `"${day}"` : new Date(2026, 0, day).toUTCString()
    const validators = { [header]: versionOf(1) }
    await using server = await serve((request, response) => {
      if (request.url === '/moved.csv') ranged(validators)(request, response)
      else response.writeHead(302, { location: '/moved.csv' }).end()
    })
    await using mesh = createLocal()
    const records = mesh.csv(`${server.url}/a.csv`)
    expect(await records.getNumPartitions()).toBe(4)
    expect((await records.collect()).map(String)).toEqual(LINES)
    validators[header] = versionOf(2)
    await expect(records.count()).rejects.toThrow(`${server.url}/a.csv was changed`)
    expect(await mesh.textFile(`${server.url}/a.csv`).collect()).toEqual(LINES)
  },
)

const WHOLE: Record<string, RequestListener> = {
  'no ranges': (_, response) => response.setHeader('etag', '"1"').end(CSV),
  'no length': (_, response) => response.write(CSV, () => response.end()),
  'a weak ETag': ranged({ etag: 'W/"1"' }),
  'a content encoding': ranged({ etag: '"1"', 'content-encoding': 'br' }, brotliCompressSync(CSV)),
}

test.each(Object.keys(WHOLE))('a file with %s is downloaded once', async name => {
  using _limits = withLimits({ copyPieceBytes: 10_000 })
  await using mesh = createLocal()
  const server = await serve(WHOLE[name]!)
  const table = mesh.sql(`select sum(n)::int as sum from '${server.url}/a.csv'`)
  const text = mesh.textFile(`${server.url}/a.csv`)
  await Promise.all([table.columns(), text.getNumPartitions()]).finally(() => server[Symbol.asyncDispose]())
  expect(await table.collect()).toEqual([{ sum: (2999 * 3000) / 2 }])
  expect(await text.collect()).toEqual(LINES)
})

test('an interrupted download is restarted', async () => {
  using _limits = withLimits({ retryMs: 1, copyPieceBytes: 1000 })
  let requests = 0
  await using server = await serve((_, response) => {
    if (++requests === 1) response.writeHead(429).end()
    else if (requests === 2) response.write(CSV.subarray(0, 5000), () => response.destroy())
    else response.end(CSV)
  })
  await using mesh = createLocal()
  expect(await mesh.textFile(server.url).collect()).toEqual(LINES)
})

test('an empty file has no lines, and failures name their cause', async () => {
  await using server = await serve((request, response) => {
    if (request.url === '/empty') ranged({ etag: '"1"' }, Buffer.alloc(0))(request, response)
    else if (request.url === '/loop') response.writeHead(302, { location: '/loop' }).end()
    else if (request.url === '/file') response.writeHead(302, { location: 'file:///a' }).end()
    else response.writeHead(404).end()
  })
  await using mesh = createLocal()
  const count = (path: string): Promise<number> => mesh.textFile(server.url + path).count()
  expect(await count('/empty')).toBe(0)
  await expect(count('/loop')).rejects.toThrow('redirects more than 10 times')
  await expect(count('/file')).rejects.toThrow('redirects to an invalid address')
  await expect(count('/none')).rejects.toMatchObject({ code: 'NOT_FOUND' })
})

test("a URL's query and password are sent to the server but never shown in plans, paths or errors", async () => {
  let isAllowed = true
  await using server = await serve((request, response) => {
    if (isAllowed && request.url === `/a.csv?${SIGNATURE}` && request.headers.authorization !== undefined)
      ranged({ etag: '"1"' })(request, response)
    else response.writeHead(403).end()
  })
  const url = `${server.url.replace('//', '//user:abcdef@')}/a.csv?${SIGNATURE}`
  await using mesh = createLocal()
  mesh.registerTable('t', url)
  const text = mesh.textFile(url)
  const table = mesh.sql(`select a.n from '${url}' where n = 7`)
  expect(await text.count()).toBe(LINES.length)
  expect(await table.collect()).toEqual([{ n: 7n }])
  const failure = (work: Promise<unknown>): Promise<string> => work.then(() => expect.unreachable(), inspect)
  const shown = [
    await text.explain(),
    await table.explain(),
    inspect(mesh.tables()),
    inspect(await mesh.wholeTextFiles(url).keys().collect()),
    await failure(mesh.sql(`from '${url}' where where`).count()),
    await failure(mesh.sql(`from '${url}' where other.n`).count()),
    await failure(mesh.sql(`pivot '${url}' on n in (select 1)`).count()),
  ]
  isAllowed = false
  shown.push(await failure(text.count()))
  expect(shown.at(-1)).toContain(`${server.url}/a.csv: the server answered 403 Forbidden`)
  expect(shown.join('\n')).not.toMatch(/abcdef|signature/)
})
