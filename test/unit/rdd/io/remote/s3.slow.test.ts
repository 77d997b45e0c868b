import { execFile } from 'node:child_process'
import { Readable } from 'node:stream'
import { promisify } from 'node:util'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import type { SaveMode } from '../../../../../src/base/paths/output-layout.ts'
import type { RDD } from '../../../../../src/rdd/dataset/rdd.ts'
import {
  abandonOutput,
  commitOutput,
  newOutput,
  stagePartition,
} from '../../../../../src/rdd/io/remote/s3-output.ts'
import { commandEnvironment, QUICK_IMPORTS } from '../../../../support/cli/cli-process.ts'
import {
  hasS3,
  PROGRAM_KEYS,
  serve,
  setAwsVariables,
  useS3,
  withLimits,
  type Seen,
} from '../../../../support/rdd/use-s3.ts'
import { createLocal } from '../../../../../src/sql/index.ts'

const LINES = Array.from({ length: 3000 }, (_, n) => `${n},${'é'.repeat(n % 17)}x`)
const TEXT = LINES.join('\n')

/** Several tasks read even a small table. */
const IN_PARTS = { tuning: { wholeBytes: 0, parts: 4 } }

const isRead = ({ range }: Seen): boolean => range !== undefined

async function parquetOf(rows: number): Promise<Uint8Array> {
  await using local = createLocal()
  await local
    .range(0, rows, 1, 1)
    .map(n => ({ n, text: `row ${n * 7919}` }))
    .saveAsParquet('/out', { rowGroupRows: 500, codec: 'UNCOMPRESSED' })
  return local.files.read('/out/part-00000.parquet')
}

test('without the SDK other paths work, and an s3:// path says what to install', async () => {
  const program = `
    import { registerHooks } from 'node:module'
    registerHooks({ resolve: (name, context, next) => next(name.replace('@aws-sdk/', '@absent/'), context) })
    const { createLocal } = await import('${new URL('../../../../../src/sql/index.ts', import.meta.url).href}')
    const mesh = createLocal({ files: { '/a': 'one' } })
    console.log(await mesh.textFile('/a').count(), await mesh.textFile('s3://bucket/a').count().catch(String))`
  await using server = await serve((_, response) => response.writeHead(404).end())
  const env = { ...PROGRAM_KEYS, AWS_ENDPOINT_URL: server.url, AWS_EC2_METADATA_DISABLED: 'true' }
  const { stdout } = await promisify(execFile)(
    process.execPath,
    [QUICK_IMPORTS, '--input-type=module', '-e', program],
    { env: commandEnvironment(env) },
  )
  expect(stdout).toMatch(/^1 ShoalError: s3:.* need the AWS SDK: run `npm install @aws-sdk\/client-s3`/)
})

describe.runIf(hasS3)('S3', () => {
  const s3 = useS3()

  describe('sources', () => {
    test('a warning names hidden objects that may hold data', async () => {
      const bucket = await s3.bucket({ 'd/a': '1', 'd/_b': '2', 'd/_SUCCESS': '' })
      const warnings: string[] = []
      await using mesh = createLocal({ onWarning: text => warnings.push(text) })
      expect(await mesh.textFile(`${bucket}/d`).collect()).toEqual(['1'])
      expect(await mesh.textFile([`${bucket}/d`, `${bucket}/d/_*`]).collect()).toEqual(['1', '2'])
      expect(warnings).toEqual([expect.stringContaining(`skipped: ${bucket}/d/_b. `)])
    })

    test('directories, globs and hidden files behave as in the mesh file system', async () => {
      const keys = [
        'd/a.txt',
        'd/a/b.txt',
        'd/b c+ü&%.csv',
        'd/_SUCCESS',
        'd/.tmp/x.txt',
        'd/z/y/w.txt',
        'dd/*.txt',
      ]
      const bucket = await s3.bucket({
        ...Object.fromEntries(keys.map(key => [key, key])),
        'd/z/': '',
        'e/': '',
      })
      // In AWS an empty object may stand for a directory. In MinIO it would hide the directory's objects.
      s3.fault = ({ method, url }) => (method === 'HEAD' && url.endsWith('/d') ? 'empty' : undefined)
      await using mesh = createLocal({ files: { '/m.txt': 'mesh' } })
      const read = (path: string): Promise<string[]> => mesh.textFile(`${bucket}/${path}`).collect()
      const all = ['d/a/b.txt', 'd/a.txt', 'd/b c+ü&%.csv', 'd/z/y/w.txt']
      expect(await read('d')).toEqual(all)
      expect(await read('d/*')).toEqual(all)
      expect(await read('')).toEqual([...all, 'dd/*.txt'])
      expect(await read('d/**/*.txt')).toEqual(['d/a/b.txt', 'd/a.txt', 'd/z/y/w.txt'])
      expect(await read('?/[a-c]/b.txt')).toEqual(['d/a/b.txt'])
      expect(await read('{dd,d/z,none}')).toEqual(['d/z/y/w.txt', 'dd/*.txt'])
      expect(await read('d/_*')).toEqual(['d/_SUCCESS'])
      expect(await read('dd/\\*.txt')).toEqual(['dd/*.txt'])
      expect(await read('e')).toEqual([])
      expect(await read(`d/a.txt,/m.txt,${bucket.replace('s3', 's3a')}/dd/`)).toEqual([
        'd/a.txt',
        'mesh',
        'dd/*.txt',
      ])
      expect(await mesh.wholeTextFiles(`${bucket}/d/b*`).collect()).toEqual([
        [`${bucket}/d/b c+ü&%.csv`, 'd/b c+ü&%.csv'],
      ])
      await expect(read('d/none')).rejects.toThrow(`${bucket}/d/none does not exist`)
      await expect(read('d/*.json')).rejects.toThrow('nothing matches')
      await expect(mesh.textFile('s3://no-bucket/a').count()).rejects.toThrow('the bucket does not exist')
    })

    test('a key that is also a glob is refused', async () => {
      const bucket = await s3.bucket({ 'f[1].txt': 'name', 'f1.txt': 'glob' })
      await using mesh = createLocal()
      const [asName, asGlob] = [`${bucket}/f\\[1\\].txt`, `${bucket}/f[1].txt{,}`]
      await expect(mesh.textFile(`${bucket}/f[1].txt`).collect()).rejects.toThrow(
        `'${asName}' for the name, or '${asGlob}' for the glob`,
      )
      expect(await mesh.textFile([asName, asGlob]).collect()).toEqual(['name', 'glob'])
    })

    test('a listing follows continuation tokens, and fails above objectsMax', async () => {
      using _limits = withLimits({ listedPerPage: 2 })
      const names = ['a', 'b', 'c', 'd', 'e']
      const bucket = await s3.bucket(Object.fromEntries(names.map(name => [`in/${name}/x`, name])))
      await using mesh = createLocal()
      expect(await mesh.textFile(`${bucket}/in/`).collect()).toEqual(names)
      expect(s3.seen.filter(({ url }) => url.includes('continuation-token'))).toHaveLength(2)
      expect(await mesh.textFile(`${bucket}/in/*/x`).collect()).toEqual(names)
      using _few = withLimits({ objectsMax: 3 })
      await expect(mesh.textFile(`${bucket}/in/`).count()).rejects.toThrow('more than 3 objects')
    })

    test('large text is read with range requests, and a compressed object as one partition', async () => {
      using _limits = withLimits({ blockBytes: 16_000, probeBytes: 16, chunkBytes: 1000 })
      const csv = `n,text\n${TEXT}`
      const bucket = await s3.bucket({
        'a.txt': TEXT,
        'csv/year=2025/a.csv': csv,
        'csv/year=2026/b.csv.gz': gzipSync(csv, { level: 0 }),
        'a.jsonl': LINES.map((_, n) => `{"n":${n},"pad":"padding"}\n`).join(''),
        'no-ending': zstdCompressSync(TEXT),
        empty: '',
      })
      await using mesh = createLocal()
      const text = mesh.textFile(`${bucket}/a.txt`)
      expect(await text.getNumPartitions()).toBe(Math.ceil(Buffer.byteLength(TEXT) / 16_000))
      expect(await text.collect()).toEqual(LINES)
      expect(await mesh.textFile(`${bucket}/{no-ending,empty}`, 4).collect()).toEqual(LINES)
      const records = mesh.csv(`${bucket}/csv`, { header: true, folderColumns: true })
      expect(await records.getNumPartitions()).toBe(6)
      expect((await records.collect()).map(({ n, text, year }) => `${year} ${n},${text}`)).toEqual(
        [2025, 2026].flatMap(year => LINES.map(line => `${year} ${line}`)),
      )
      const sum = (2999 * 3000) / 2
      expect(
        await mesh
          .jsonLines<{ n: number }>(`${bucket}/a.jsonl`)
          .map(({ n }) => n)
          .sum(),
      ).toBe(sum)
      expect(Buffer.concat(await mesh.binaryFiles(`${bucket}/a.txt`).values().collect()).toString()).toBe(
        TEXT,
      )
      expect(
        await mesh
          .sql(`select year, sum(n)::int as sum from '${bucket}/csv' group by 1 order by 1`, IN_PARTS)
          .collect(),
      ).toEqual([
        { year: 2025n, sum },
        { year: 2026n, sum },
      ])
      expect(
        await mesh.sql(`select sum(a.n)::int as sum from '${bucket}/a.jsonl'`, IN_PARTS).collect(),
      ).toEqual([{ sum }])
    })

    test('CSV with a quoted newline at a range boundary fails, unless it is read as multi-line', async () => {
      using _limits = withLimits({ blockBytes: 40_000 })
      const plain = LINES.map((_, n) => `${n},plain text`).join('\n')
      const bucket = await s3.bucket({
        'a.csv': `n,text\n${plain.slice(0, plain.indexOf('\n', 39_000))}\n0,"${'1,line\n'.repeat(300)}"\n`,
      })
      await using mesh = createLocal()
      const path = `${bucket}/a.csv`
      await expect(mesh.csv(path).count()).rejects.toThrow('multiLine: true')
      await expect(mesh.sql(`from '${path}'`, IN_PARTS).count()).rejects.toMatchObject({
        code: 'BAD_CONTENT',
      })
      const rows = plain.slice(0, 39_000).split('\n').length + 1
      expect(await mesh.csv(path, { header: true, multiLine: true }).count()).toBe(rows)
      expect(await mesh.sql(`from read_csv('${path}', strict_mode = true)`, IN_PARTS).count()).toBe(rows)
    })

    test('Parquet is read by row groups, and a new version is read again', async () => {
      using _limits = withLimits({ blockBytes: 16_000 })
      const bucket = await s3.bucket({ 't/a.parquet': await parquetOf(3000) })
      await using mesh = createLocal()
      const rows = mesh.parquet<{ n: number }>(`${bucket}/t/*.parquet`)
      expect(await rows.getNumPartitions()).toBeGreaterThan(2)
      expect(await rows.map(({ n }) => n).collect()).toEqual([...LINES.keys()])
      const query = `select count(text)::int as rows from '${bucket}/t/*.parquet'`
      expect(await mesh.sql(query, IN_PARTS).collect()).toEqual([{ rows: 3000 }])
      await s3.put(`${bucket}/t/a.parquet`, await parquetOf(10))
      expect(await mesh.sql(query, IN_PARTS).collect()).toEqual([{ rows: 10 }])
      await expect(rows.count()).rejects.toThrow(`${bucket}/t/a.parquet was changed`)
    })

    test('the files of a table are refused, also if listing its _delta_log is denied', async () => {
      const bucket = await s3.bucket({ 't/a.parquet': await parquetOf(3), 't/_delta_log/0.json': '{}' })
      await using mesh = createLocal()
      await expect(mesh.parquet(`${bucket}/t/*.parquet`).count()).rejects.toThrow(`Delta table ${bucket}/t,`)
      s3.fault = ({ url }) => (url.includes('_delta_log') ? 'deny' : undefined)
      await expect(mesh.parquet(`${bucket}/t`).count()).rejects.toThrow(
        `allow the listing of ${bucket}/t/_delta_log/`,
      )
      expect(await mesh.parquet(`${bucket}/t`, { ignoreTableLog: true }).count()).toBe(3)
    })

    test('an object that is replaced during a job fails the job with its path', async () => {
      const bucket = await s3.bucket({ 'a.txt': TEXT })
      await using mesh = createLocal()
      s3.fault = async request => {
        if (isRead(request) && !request.range?.startsWith('bytes=0-'))
          await s3.put(`${bucket}/a.txt`, TEXT.toUpperCase())
        return undefined
      }
      await expect(mesh.textFile(`${bucket}/a.txt`).count()).rejects.toMatchObject({
        code: 'NOT_FOUND',
        details: { path: `${bucket}/a.txt`, replaced: true },
      })
    })

    test('a denied read of Parquet columns fails with REMOTE_FILE and causes no other error', async () => {
      const bucket = await s3.bucket({ 'a.parquet': await parquetOf(3000) })
      await using mesh = createLocal()
      let reads = 0
      s3.fault = request => (isRead(request) && ++reads > 1 ? 'deny' : undefined)
      const rows = mesh.parquet(`${bucket}/a.parquet`, { columns: ['n', 'text'] })
      await expect(rows.collect()).rejects.toMatchObject({ code: 'REMOTE_FILE' })
    })

    test('throttled requests and interrupted responses are retried from the first missing byte', async () => {
      using _limits = withLimits({ retryMs: 1 })
      const bucket = await s3.bucket({ 'in/a.txt': TEXT })
      await using mesh = createLocal()
      const faults = ['throttle', 'break', 'lose', 'break', undefined] as const
      let requests = 0
      s3.fault = () => faults[requests++ % faults.length]
      expect(await mesh.textFile(`${bucket}/in/`, 1).collect()).toEqual(LINES)
      expect(s3.seen.at(-1)?.range).toMatch(/^bytes=[1-9]/)
    })

    test('persistent server errors fail with REMOTE_FILE even with ignoreCorruptFiles', async () => {
      using _limits = withLimits({ retryMs: 0 })
      const bucket = await s3.bucket({ 'a.gz': gzipSync(TEXT) })
      await using mesh = createLocal()
      s3.fault = request => (isRead(request) ? 'throttle' : undefined)
      await expect(
        mesh.textFile(`${bucket}/a.gz`, { minPartitions: 1, ignoreCorruptFiles: true }).count(),
      ).rejects.toMatchObject({
        code: 'REMOTE_FILE',
        message: expect.stringMatching(/a\.gz: S3 answered 503 SlowDown.*10 attempts/),
      })
    })

    test('malformed records are reported with correct line numbers in every range', async () => {
      using _limits = withLimits({ blockBytes: 9000, chunkBytes: 1000, abortAfterMs: 0 })
      const bad = [2, 1500, 2999]
      const text = (line: (n: number) => string): string =>
        LINES.map((_, at) => (bad.includes(at + 1) ? '{' : line(at + 1))).join('\r\n')
      const json = text(n => `{"n":${n}}`)
      const bucket = await s3.bucket({
        'in/a.jsonl': json,
        'in/b.jsonl.gz': gzipSync(json),
        'a.csv': text(n => `${n},text`),
      })
      await using mesh = createLocal({ onWarning: () => {} })
      const source = (maxErrors: number): RDD<unknown> =>
        mesh.jsonLines(`${bucket}/in`, { mode: 'dropMalformed', maxErrors })
      const rows = source(6)
      expect(await rows.getNumPartitions()).toBeGreaterThan(3)
      await rows.saveAsJsonLines(`${bucket}/out`)
      expect(await mesh.jsonLines(`${bucket}/out`).count()).toBe(2 * 2997)
      expect((await rows.badRecords()).examples.map(({ path, line }) => `${path}:${line}`)).toEqual(
        ['a.jsonl', 'b.jsonl.gz'].flatMap(name => bad.map(line => `${bucket}/in/${name}:${line}`)),
      )
      const records = mesh.csv(`${bucket}/a.csv`, { header: true, mode: 'dropMalformed' })
      expect((await records.badRecords()).examples.map(({ line }) => line)).toEqual(bad)
      await expect(source(5).saveAsJsonLines(`${bucket}/none`)).rejects.toThrow('a.jsonl, line 1500')
      expect((await s3.keys(bucket)).filter(key => key.startsWith('none'))).toEqual([])
    })

    test.each(['textFile', 'csv', 'parquet'] as const)(
      '%s does not treat a changed object as a corrupt file',
      async source => {
        const content = source === 'parquet' ? await parquetOf(1000) : gzipSync(TEXT)
        const bucket = await s3.bucket({ a: content })
        await using mesh = createLocal()
        let reads = 0
        s3.fault = async request =>
          void (isRead(request) && ++reads === 2 && (await s3.put(`${bucket}/a`, content.subarray(0, 99))))
        await expect(mesh[source](`${bucket}/a`, { ignoreCorruptFiles: true }).count()).rejects.toThrow(
          `${bucket}/a was changed`,
        )
      },
    )

    test('a job that waits for the server can be cancelled', async () => {
      const bucket = await s3.bucket({ 'a.txt': TEXT })
      await using mesh = createLocal()
      s3.fault = request => (isRead(request) ? new Promise(() => void mesh.cancelAllJobs()) : undefined)
      await expect(mesh.textFile(`${bucket}/a.txt`, 1).count()).rejects.toMatchObject({ code: 'CANCELLED' })
    })

    test('errors never include credentials, and report missing credentials', async () => {
      const bucket = await s3.bucket({ public: 'open' })
      const Resource = `arn:aws:s3:::${bucket.slice(5)}/public`
      const Statement = [{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource }]
      const Policy = JSON.stringify({ Version: '2012-10-17', Statement })
      await s3.direct.putBucketPolicy({ Bucket: bucket.slice(5), Policy })
      await using mesh = createLocal()
      const failure = (path: string): Promise<string> => mesh.textFile(path).count().then(String, String)
      expect(await failure('s3://ID:se/cret@bucket/a')).toMatch(
        /^ShoalError: "s3:\/\/bucket\/a" is not a valid path: credentials/,
      )
      setAwsVariables({ ...s3.variables, AWS_SECRET_ACCESS_KEY: 'wrong-secret' })
      expect(await failure(`${bucket}/a`)).toContain('403 SignatureDoesNotMatch')
      s3.fault = () => 'deny'
      expect(await failure(`${bucket}/a`)).toBe(
        `ShoalError: ${bucket}/a/: S3 answered 403 AccessDenied: Not for …`,
      )
      setAwsVariables(
        Object.fromEntries(Object.entries(s3.variables).filter(([name]) => !(name in PROGRAM_KEYS))),
      )
      expect(await failure(`${bucket}/a`)).toContain('no AWS credentials were found')
      s3.fault = () => undefined
      expect(await mesh.textFile(`${bucket}/public`).collect()).toEqual(['open'])
      expect(s3.seen.at(-1)?.signer).toBeUndefined()
    })
  })

  describe('saves', () => {
    const ROWS = [1, 2, 3, 4].map(n => ({ n, day: `d${n % 2}` }))

    test('every format can be saved and read back', async () => {
      const bucket = await s3.bucket()
      await using mesh = createLocal()
      const rows = mesh.parallelize(ROWS, 2)
      await mesh.parallelize(['a'], 2).saveAsTextFile(`${bucket}/text`)
      expect(await s3.keys(bucket)).toEqual(['text/_SUCCESS', 'text/part-00000', 'text/part-00001'])
      expect(await mesh.textFile(`${bucket}/text`).collect()).toEqual(['a'])
      await rows.saveAsJsonLines(`${bucket}/json/`, { codec: 'gzip' })
      expect(await mesh.jsonLines(`${bucket}/json/*.jsonl.gz`).collect()).toEqual(ROWS)
      await rows.map(row => row).saveAsParquet(`${bucket}/parquet`)
      await mesh
        .sql(`select n::int as n, day from '${bucket}/parquet'`)
        .saveAsCsv(`${bucket}/csv`, { partitionBy: 'day' })
      const odd = mesh.csv(`${bucket}/csv/day=d1`, { header: true })
      expect(await odd.collect()).toEqual([
        { n: '1', day: 'd1' },
        { n: '3', day: 'd1' },
      ])
      await rows.checkpoint(`${bucket}/objects`)
      expect(await rows.collect()).toEqual(ROWS)
      expect(await s3.uploads(bucket)).toEqual([])
    })

    test('save modes behave as in the mesh file system', async () => {
      const bucket = await s3.bucket({ 'out/old/a.txt': 'old', outside: 'stays' })
      await using mesh = createLocal()
      const path = `${bucket}/out`
      const rows = mesh.parallelize(ROWS, 1)
      await expect(rows.saveAsCsv(path)).rejects.toMatchObject({ code: 'ALREADY_EXISTS' })
      await expect(rows.saveAsCsv(`${bucket}/outside`)).rejects.toMatchObject({ code: 'ALREADY_EXISTS' })
      await expect(rows.saveAsCsv(bucket, { mode: 'overwrite' })).rejects.toThrow('a whole bucket')
      await expect(rows.saveAsCsv(s3.variables['AWS_ENDPOINT_URL']!)).rejects.toThrow('can only be read')
      await rows.saveAsCsv(path, { mode: 'ignore' })
      expect(await s3.keys(bucket)).toEqual(['out/old/a.txt', 'outside'])
      await rows.saveAsJsonLines(path, { mode: 'overwrite', partitionBy: 'day' })
      expect(await s3.keys(bucket)).toEqual([
        'out/_SUCCESS',
        'out/day=d0/part-00000.jsonl',
        'out/day=d1/part-00000.jsonl',
        'outside',
      ])
      const append = (): Promise<void> => rows.saveAsJsonLines(path, { mode: 'append', partitionBy: 'day' })
      await Promise.all([append(), append()])
      expect(await mesh.jsonLines(path).count()).toBe(12)
      await expect(rows.saveAsJsonLines(path, { mode: 'append' })).rejects.toThrow('partitioned by day')
    })

    test('saveAsBinaryFiles uses the given names, and uploads large files in several parts', async () => {
      using _limits = withLimits({ partBytes: 5 * 2 ** 20 })
      const bucket = await s3.bucket()
      await using mesh = createLocal()
      const large = Buffer.alloc(6 * 2 ** 20, 'shoal')
      const files = (...pairs: [string, Uint8Array | string][]): RDD<[string, Uint8Array | string]> =>
        mesh.parallelize(pairs, 2)
      await files(['a/large', large], ['empty', '']).saveAsBinaryFiles(bucket)
      expect(await s3.get(`${bucket}/a/large`)).toEqual(large)
      expect(s3.seen.filter(({ url }) => /large.*partNumber/.test(url))).toHaveLength(2)
      await expect(
        files(['new', ''], ['empty', 'x']).saveAsBinaryFiles(bucket, { mode: 'append' }),
      ).rejects.toThrow(`${bucket}/empty exists`)
      await expect(
        files(['a', ''], ['a', '']).saveAsBinaryFiles(`${bucket}/twice`, { mode: 'ignore' }),
      ).rejects.toThrow('saved twice')
      expect(await s3.keys(bucket)).toEqual(['_SUCCESS', 'a/large', 'empty'])
      expect(await s3.uploads(bucket)).toEqual([])
    })

    test('names may have any characters, and a function may reuse its buffer', async () => {
      const bucket = await s3.bucket()
      await using mesh = createLocal()
      const names = ['a b', 'a%20b', 'a&b#c?d', 'a+b', 'é 日本']
      const files = mesh.range(0, 1, 1, 1).mapPartitions(async function* () {
        const bytes = new Uint8Array(1)
        for (const [at, name] of names.entries()) yield [name, bytes.fill(65 + at)] as [string, Uint8Array]
      })
      await files.saveAsBinaryFiles(`${bucket}/x y+z`)
      expect(await mesh.wholeTextFiles(`${bucket}/x y+z`).collect()).toEqual(
        names.map((name, at) => [`${bucket}/x y+z/${name}`, String.fromCharCode(65 + at)]),
      )
    })

    test.each(['errorIfExists', 'append'] as const)(
      'a save in mode %s whose commit fails leaves no rows, so it can be repeated',
      async mode => {
        using _limits = withLimits({ abortAfterMs: 0 })
        const bucket = await s3.bucket(mode === 'append' ? { 'out/part-00000': '2' } : {})
        await using mesh = createLocal()
        const before = await s3.keys(bucket)
        const save = (): Promise<void> => mesh.range(0, 2, 1, 2).saveAsTextFile(`${bucket}/out`, { mode })
        s3.fault = ({ method, url }) =>
          method === 'POST' && /part-00001.*uploadId/.test(url) ? 'deny' : undefined
        await expect(save()).rejects.toThrow('403')
        expect(await s3.keys(bucket)).toEqual(before)
        expect(await s3.uploads(bucket)).toEqual([])
        s3.fault = () => undefined
        await save()
        expect(await mesh.textFile(`${bucket}/out`).count()).toBe(2 + before.length)
      },
    )

    test('an overwrite whose commit fails warns that the directory is mixed', async () => {
      using _limits = withLimits({ abortAfterMs: 0 })
      const bucket = await s3.bucket({ 'out/part-00000': 'old', 'out/part-00001': 'old' })
      const warnings: string[] = []
      await using mesh = createLocal({ onWarning: text => warnings.push(text) })
      s3.fault = ({ method, url }) =>
        method === 'POST' && /part-00001.*uploadId/.test(url) ? 'deny' : undefined
      const saving = mesh.range(0, 2, 1, 2).saveAsTextFile(`${bucket}/out`, { mode: 'overwrite' })
      await expect(saving).rejects.toThrow('403')
      expect(await mesh.textFile(`${bucket}/out`).collect()).toEqual(['0', 'old'])
      expect(warnings).toEqual([expect.stringContaining('some of its objects may be there')])
    })

    test('a failed job changes nothing, and aborts its uploads but not those of an append', async () => {
      using _limits = withLimits({ abortAfterMs: 0 })
      const bucket = await s3.bucket({ 'out/part-00000': 'old' })
      const other = 'out/part-00000-another-append'
      await s3.direct.createMultipartUpload({ Bucket: bucket.slice(5), Key: other })
      await using mesh = createLocal()
      const failing = mesh.range(0, 3, 1, 3).map(n => (n < 2 ? n : JSON.parse('{')))
      await expect(failing.saveAsTextFile(`${bucket}/out`, { overwrite: true })).rejects.toThrow(
        'SyntaxError',
      )
      expect(s3.seen.filter(({ url }) => url.includes('partNumber'))).toHaveLength(2)
      expect(await s3.uploads(bucket)).toEqual([other])
      expect(await s3.keys(bucket)).toEqual(['out/part-00000'])
      expect(String(await s3.get(`${bucket}/out/part-00000`))).toBe('old')
    })

    test.each(['errorIfExists', 'ignore'] as const)(
      'mode %s does not overwrite objects created during the job',
      async mode => {
        const bucket = await s3.bucket()
        await using mesh = createLocal()
        s3.fault = async ({ url }) =>
          void (url.includes('partNumber') && (await s3.put(`${bucket}/out/first`, 'x')))
        const ended = await mesh.range(0, 1, 1, 1).saveAsTextFile(`${bucket}/out`, { mode }).catch(String)
        expect(ended).toEqual(mode === 'ignore' ? undefined : expect.stringContaining('/out exists already'))
        expect(await s3.keys(bucket)).toEqual(['out/first'])
        expect(await s3.uploads(bucket)).toEqual([])
      },
    )

    describe('two saves to one new path', () => {
      /** Holds the requests that match until there are two of them. */
      function holdPair(isMeant: (request: Seen) => boolean): void {
        const both = Promise.withResolvers<undefined>()
        let count = 0
        s3.fault = request => {
          if (!isMeant(request)) return undefined
          if (++count === 2) both.resolve(undefined)
          return both.promise
        }
      }

      /** Stages one file that is named like the save, and returns the commit. */
      async function stage(
        path: string,
        id: string,
        mode: SaveMode = 'errorIfExists',
      ): Promise<() => Promise<unknown>> {
        const output = { ...(await newOutput({ path, mode, isNamed: true }, {})), id }
        const staged = await stagePartition(output, 0, Readable.from([[{ file: id }]]), {})
        return () => commitOutput(output, staged, {})
      }

      test.each(['errorIfExists', 'ignore'] as const)('in mode %s, exactly one writes', async mode => {
        using _limits = withLimits({ claimPollMs: 10, claimPollsMax: Infinity })
        const bucket = await s3.bucket()
        await using first = createLocal()
        await using second = createLocal()
        // Both have found the directory empty when they first change it.
        holdPair(({ method, url }) => /PUT|DELETE/.test(method) && !url.includes('uploadId'))
        const ends = await Promise.all(
          [first, second].map((mesh, n) =>
            mesh
              .parallelize([n, n], 2)
              .saveAsTextFile(`${bucket}/out`, { mode })
              .then(() => 'saved', String),
          ),
        )
        const rows = await first.textFile(`${bucket}/out`).collect()
        const winner = Number(rows[0])
        expect(rows).toEqual([`${winner}`, `${winner}`])
        expect(ends[winner]).toBe('saved')
        expect(ends[1 - winner]).toMatch(mode === 'ignore' ? 'saved' : '/out exists already')
        expect(
          s3.seen.filter(({ method, url }) => method === 'POST' && url.includes('uploadId')),
        ).toHaveLength(2)
        expect(await s3.keys(bucket)).toEqual(['out/_SUCCESS', 'out/part-00000', 'out/part-00001'])
        expect(await s3.uploads(bucket)).toEqual([])
      })

      test.each([
        ['a', 'b'],
        ['b', 'a'],
      ])('save %s is about to complete its uploads, so save %s is refused', async (early, late) => {
        using _limits = withLimits({ claimPollMs: 0, claimPollsMax: 3 })
        const bucket = await s3.bucket()
        const commitEarly = await stage(`${bucket}/out`, early)
        const commitLate = await stage(`${bucket}/out`, late)
        let refusal: unknown
        s3.fault = async ({ method, url }) => {
          if (method === 'POST' && url.includes(`/out/${early}?`)) refusal = await commitLate().catch(String)
          return undefined
        }
        await commitEarly()
        expect(refusal).toContain(`/out/_shoal-claim-${early}: the save that claims this directory has not`)
        expect(await s3.keys(bucket)).toEqual(['out/_SUCCESS', `out/${early}`])
      })

      test('a path whose objects the server does not list is refused', async () => {
        using _limits = withLimits({ claimPollMs: 0, claimPollsMax: 2 })
        const bucket = await s3.bucket({ 'out/part-00000': 'first', out: '' })
        await using mesh = createLocal()
        await expect(mesh.range(0, 1, 1, 1).saveAsTextFile(`${bucket}/out`)).rejects.toThrow(
          'nothing was saved',
        )
        expect(String(await s3.get(`${bucket}/out/part-00000`))).toBe('first')
      })

      test.each([{}, { 'out/part-00001': 'some rows' }])(
        'the claim of a killed driver blocks saves until an overwrite, with other objects %j',
        async objects => {
          using _limits = withLimits({ claimPollMs: 0, claimPollsMax: 2 })
          const bucket = await s3.bucket({ 'out/_shoal-claim-killed': '', ...objects })
          await using mesh = createLocal()
          const files = mesh.parallelize<[string, Uint8Array]>([['a', Buffer.from('a')]], 1)
          for (const mode of ['errorIfExists', 'ignore'] as const)
            await expect(files.saveAsBinaryFiles(`${bucket}/out`, { mode })).rejects.toMatchObject({
              code: 'REMOTE_FILE',
              message: expect.stringMatching(/_shoal-claim-killed: .* has not finished: .* 'overwrite'/),
            })
          expect(s3.seen.filter(({ method }) => method === 'POST')).toEqual([])
          await files.saveAsBinaryFiles(`${bucket}/out`, { mode: 'overwrite' })
          expect(await s3.keys(bucket)).toEqual(['out/_SUCCESS', 'out/a'])
        },
      )

      test('a claim next to _SUCCESS is treated as a finished save', async () => {
        const bucket = await s3.bucket({ 'out/_shoal-claim-killed': '', 'out/_SUCCESS': '', 'out/a': 'a' })
        await using mesh = createLocal()
        await mesh.range(0, 1, 1, 1).saveAsTextFile(`${bucket}/out`, { mode: 'ignore' })
        expect(await mesh.textFile(`${bucket}/out`).collect()).toEqual(['a'])
      })

      test('a save in mode ignore fails if the competing save that it yielded to fails', async () => {
        const bucket = await s3.bucket({ 'out/_shoal-claim-a': '' })
        const commit = await stage(`${bucket}/out`, 'b', 'ignore')
        s3.fault = async ({ method }) => {
          if (method === 'DELETE')
            await s3.direct.deleteObject({ Bucket: bucket.slice(5), Key: 'out/_shoal-claim-a' })
          return undefined
        }
        await expect(commit()).rejects.toThrow('nothing was saved')
        expect(await s3.keys(bucket)).toEqual([])
      })

      test('a failed save keeps its claim for as long as its objects remain', async () => {
        using _limits = withLimits({ abortAfterMs: 0 })
        const bucket = await s3.bucket()
        await using mesh = createLocal({ onWarning() {} })
        s3.fault = ({ method, url }) =>
          /^(?:PUT .*_SUCCESS|DELETE .*part-)/.test(`${method} ${url}`) ? 'deny' : undefined
        await expect(mesh.range(0, 1, 1, 1).saveAsTextFile(`${bucket}/out`)).rejects.toThrow('403')
        expect(await s3.keys(bucket)).toEqual([expect.stringContaining('_shoal-claim-'), 'out/part-00000'])
      })

      test('a failed save does not abort the uploads of the save that claimed the path', async () => {
        using _limits = withLimits({ abortAfterMs: 0 })
        const bucket = await s3.bucket({ 'out/_shoal-claim-a': '' })
        const commit = await stage(`${bucket}/out`, 'a')
        const failed = await newOutput({ path: `${bucket}/out`, mode: 'errorIfExists', isNamed: true }, {})
        expect(await abandonOutput(failed)).toBe(false)
        await commit()
        expect(await s3.keys(bucket)).toEqual(['out/_SUCCESS', 'out/a'])
      })
    })

    test('uploads of unknown attempts are aborted, but not those of other directories or buckets', async () => {
      using _limits = withLimits({ abortAfterMs: 0 })
      const [bucket, other] = [await s3.bucket(), await s3.bucket()]
      const begin = (root: string, Key: string): Promise<unknown> =>
        s3.direct.createMultipartUpload({ Bucket: root.slice(5), Key })
      await begin(bucket, 'out/day=1/part-00007')
      await begin(bucket, 'outside/part-00000')
      await begin(other, 'out/part-00000')
      const output = await newOutput(
        { path: `${bucket}/out`, mode: 'errorIfExists', isNamed: true, ending: '' },
        {},
      )
      expect(await abandonOutput(output)).toBe(true)
      expect(await s3.uploads(bucket)).toEqual(['outside/part-00000'])
      expect(await s3.uploads(other)).toEqual(['out/part-00000'])
    })

    test('a save survives throttling and lost responses, and leaves no incomplete upload', async () => {
      using _limits = withLimits({ retryMs: 1 })
      const bucket = await s3.bucket()
      await using mesh = createLocal()
      const faults = ['throttle', 'lose', undefined] as const
      let requests = 0
      s3.fault = () => faults[requests++ % faults.length]
      await mesh.parallelize(LINES, 1).saveAsTextFile(`${bucket}/out`)
      expect(String(await s3.get(`${bucket}/out/part-00000`))).toBe(`${TEXT}\n`)
      expect(await s3.uploads(bucket)).toEqual([])
    })

    test.each(['errorIfExists', 'overwrite', 'append'] as const)(
      'a failed commit in mode %s can be retried, and is idempotent',
      async mode => {
        const bucket = await s3.bucket()
        const output = await newOutput({ path: `${bucket}/out`, mode, isNamed: true }, {})
        const pieces = ['a', 'b'].flatMap(file => [{ file }, Buffer.from(file)])
        const staged = await stagePartition(output, 0, Readable.from([pieces]), {})
        s3.fault = ({ url }) => (url.includes('/out/b') ? 'deny' : undefined)
        await expect(commitOutput(output, staged, {})).rejects.toMatchObject({ code: 'REMOTE_FILE' })
        expect((await s3.keys(bucket)).filter(key => !key.includes('/_shoal-claim-'))).toEqual(['out/a'])
        s3.fault = () => undefined
        await commitOutput(output, staged, {})
        await commitOutput(output, staged, {})
        expect(await s3.keys(bucket)).toEqual(['out/_SUCCESS', 'out/a', 'out/b'])
      },
    )
  })
})
