import { describe, expect, test } from 'vitest'
import { fromWire, toWire } from '../../../../../src/base/errors.ts'
import { isOutage } from '../../../../../src/rdd/io/remote/outage.ts'
import { RemoteFiles } from '../../../../../src/rdd/io/remote/remote-files.ts'
import { s3Versions } from '../../../../../src/rdd/io/remote/s3-versions.ts'
import { LocalFiles } from '../../../../../src/rdd/local/local-files.ts'
import { createLocal } from '../../../../../src/sql/index.ts'
import {
  contentsAt,
  stored,
  testUnchangedFiles,
  type TestStorage,
} from '../../../../support/rdd/unchanged-files.ts'
import { hasS3, serve, setAwsVariables, useS3, withLimits } from '../../../../support/rdd/use-s3.ts'

const nameOf = (bucket: string): string => bucket.slice('s3://'.length)

async function listed(pattern: string): Promise<string[]> {
  return (await s3Versions.list(pattern, {})).map(({ path }) => path)
}

describe.runIf(hasS3)('S3', () => {
  const s3 = useS3()

  async function inBucket(): Promise<TestStorage> {
    const bucket = await s3.bucket()
    return {
      versions: s3Versions,
      pathOf: name => `${bucket}/${name}`,
      put: (path, text) => s3.put(path, text),
      get: async path => String(await s3.get(path)),
    }
  }

  describe('moves', () => {
    testUnchangedFiles(inBucket)

    test('a copy in parts has another ETag, and is recognized when the move is repeated', async () => {
      using _ = withLimits({ copiedBytesMax: 5 * 2 ** 20 })
      const storage = await inBucket()
      const text = 'abcdef\n'.repeat(750_000)
      const file = await stored(storage, 'a', text)
      const target = `${await s3.bucket()}/a`
      s3.fault = ({ method }) => (method === 'DELETE' ? 'deny' : undefined)
      await expect(s3Versions.moveUnchanged(file, target, {})).rejects.toThrow('403')
      expect((await s3Versions.list(target, {}))[0]?.stamp).toMatch(/-2"$/)
      s3.fault = () => undefined
      expect(await s3Versions.moveUnchanged(file, target, {})).toBe('done')
      expect(await listed(file.path)).toEqual([])
      expect((await storage.get(target)) === text).toBe(true)

      // After a restore, only the copy's ETag is known.
      await storage.put(file.path, text)
      const [copy] = await s3Versions.identify([{ ...file, path: target }], {})
      await s3Versions.moveUnchanged({ ...copy!, path: file.path }, target, {})
      expect(await listed(file.path)).toEqual([])
    })

    test('an object stays if the bucket is missing, or if it is replaced just before its copy', async () => {
      const storage = await inBucket()
      const file = await stored(storage, 'a', 'one')
      await expect(s3Versions.moveUnchanged(file, 's3://missing/a', {})).rejects.toThrow(
        'the bucket does not exist',
      )
      s3.fault = async ({ method }) => {
        if (method === 'PUT') await s3.put(file.path, 'two')
        return undefined
      }
      expect(await s3Versions.moveUnchanged(file, storage.pathOf('b'), {})).toBe('changed')
      expect(await contentsAt(storage, file.path, storage.pathOf('b'))).toEqual(['two', undefined])
    })

    test.each([
      { status: 412, code: 'PreconditionFailed', outcome: 'changed', conditions: ['"1"'] },
      { status: 501, code: 'NotImplemented', outcome: 'done', conditions: ['"1"', undefined] },
    ])(
      'a conditional deletion that gets $code is $outcome',
      async ({ status, code, outcome, conditions }) => {
        const sent: unknown[] = []
        await using server = await serve(({ method, headers }, response) => {
          if (method === 'DELETE') sent.push(headers['if-match'])
          if (headers['if-match'] === undefined) response.writeHead(200, { etag: '"1"' }).end()
          else response.writeHead(status).end(`<Error><Code>${code}</Code></Error>`)
        })
        setAwsVariables({ ...s3.variables, AWS_ENDPOINT_URL: server.url })
        const file = { path: 's3://bucket/a', sizeBytes: 0, stamp: '"1"', digest: '"1"' }
        expect(await s3Versions.removeUnchanged(file, {})).toBe(outcome)
        expect(sent).toEqual(conditions)
      },
    )

    test('neither a copied nor a moved part of a save awaits _SUCCESS', async () => {
      const bucket = await s3.bucket()
      await using local = createLocal()
      await local.parallelize(['a'], 1).saveAsTextFile(`${bucket}/saved`)
      const Bucket = nameOf(bucket)
      await s3.direct.copyObject({ Bucket, Key: 'in/copied', CopySource: `${Bucket}/saved/part-00000` })
      const [part] = await s3Versions.identify(await s3Versions.list(`${bucket}/saved`, {}), {})
      await s3Versions.moveUnchanged(part!, `${bucket}/in/moved`, {})
      const found = await s3Versions.identify(await s3Versions.list(`${bucket}/in`, {}), {})
      expect(found.map(file => file?.path)).toEqual([`${bucket}/in/copied`, `${bucket}/in/moved`])
    })
  })

  describe('listings', () => {
    test('names follow startAfter in order, also those of folders', async () => {
      const bucket = await s3.bucket({ 'a[/1/x': '1', 'a[/2/x': '1', 'a[/3': '1', 'a[/4/x': '1' })
      const files = new RemoteFiles(new LocalFiles())
      expect(await files.namesIn(`${bucket}/a[`, 2, { startAfter: '1' })).toEqual(['2', '3'])
    })

    test('a permission for in/* suffices for an empty directory, but a denied object is an error', async () => {
      const bucket = await s3.bucket({ secret: '1' })
      s3.fault = ({ method, url }) => (method === 'HEAD' || /prefix=in(&|$)/.test(url) ? 'deny' : undefined)
      expect(await listed(`${bucket}/in`)).toEqual([])
      await expect(listed(`${bucket}/secret`)).rejects.toThrow('403')
    })

    /** Lists these keys in the given order, and has the restrictions of a directory bucket. */
    async function serveKeys(keys: string[]): Promise<AsyncDisposable> {
      const server = await serve(({ url = '' }, response) => {
        const query = new URLSearchParams(url.split('?')[1])
        if (!query.get('prefix')?.endsWith('/') || query.has('start-after'))
          return void response.writeHead(400).end()
        const contents = keys.map(key => `<Contents><Key>${key}</Key><Size>1</Size></Contents>`)
        response.end(`<ListBucketResult>${contents.join('')}</ListBucketResult>`)
      })
      setAwsVariables({
        ...s3.variables,
        AWS_ENDPOINT_URL: server.url,
        AWS_S3_DISABLE_EXPRESS_SESSION_AUTH: 'true',
      })
      return server
    }

    test('a key that ends in a slash is no file, even with content', async () => {
      await using _ = await serveKeys(['in/d/', 'in/d/a'])
      expect(await listed('s3://bucket/in/')).toEqual(['s3://bucket/in/d/a'])
    })

    test('a directory bucket is listed by whole folders', async () => {
      await using _ = await serveKeys(['in/other.csv', 'in/day-2.csv', 'in/day-1.csv'])
      const folder = 's3://bucket--use1-az4--x-s3/in'
      expect(await listed(`${folder}/day-*.csv`)).toEqual([`${folder}/day-1.csv`, `${folder}/day-2.csv`])
      const files = new RemoteFiles(new LocalFiles())
      expect(await files.namesIn(folder, 1, { startAfter: 'day-1.csv' })).toEqual(['day-2.csv'])
    })
  })

  describe('outages', () => {
    test('a broken connection is one, also in another process, and a refusal is not', async () => {
      using _ = withLimits({ triesMax: 1 })
      const bucket = await s3.bucket()
      for (const fault of ['lose', 'throttle', 'deny'] as const) {
        s3.fault = () => fault
        const error = await listed(bucket).catch(toWire)
        expect(!Array.isArray(error) && isOutage(fromWire(error))).toBe(fault !== 'deny')
      }
    })

    test.each(['jsonLines', 'csv', 'sql', 'read'] as const)(
      'a save of %s can be repeated, wherever one begins',
      async reader => {
        using _ = withLimits({ triesMax: 1 })
        const bucket = await s3.bucket({ 'a.jsonl': '{"n":1}\n', 'a.csv': 'n\n1\n' })
        await using local = createLocal()
        const open = {
          jsonLines: () => local.jsonLines<{ n: number }>(`${bucket}/a.jsonl`),
          csv: () => local.csv(`${bucket}/a.csv`, { header: true }),
          sql: () => local.sql(`from '${bucket}/a.jsonl'`),
          read: () => local.read.csv(`${bucket}/a.csv`),
        }[reader]
        let saves = 0
        for (let hasFailed = true; hasFailed; saves++) {
          const rows = open()
          const save = (): Promise<unknown> => rows.saveAsTable('t', { mode: 'append' })
          s3.seen = []
          s3.fault = () => (s3.seen.length > saves ? 'throttle' : undefined)
          hasFailed = await save().then(
            () => false,
            (error: unknown) => isOutage(error) || Promise.reject(error),
          )
          s3.fault = () => undefined
          if (hasFailed) await save()
        }
        expect(saves).toBeGreaterThan(2)
        expect(await local.table('t').count()).toBe(saves)
      },
    )
  })
})
