import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { Mesh } from '../../../../src/node/index.ts'
import { shoal, type CommandResult } from '../../../support/cli/cli-process.ts'
import { LocalCluster } from '../../../support/cluster/local-cluster.ts'
import { ROOT_KEYS as PEER_KEYS } from '../../../support/rdd/minio-server.ts'
import { hasS3, serve, setAwsVariables, useS3, withLimits } from '../../../support/rdd/use-s3.ts'

const NUMBERS = Array.from({ length: 2000 }, (_, n) => String(n))

describe.runIf(hasS3)('S3 on a mesh', () => {
  const s3 = useS3()
  let cluster: LocalCluster
  let mesh: Mesh

  beforeAll(async () => {
    setAwsVariables({ ...s3.variables, ...PEER_KEYS })
    cluster = await LocalCluster.start(3)
    setAwsVariables(s3.variables)
    mesh = await cluster.connect()
  })
  afterAll(() => cluster[Symbol.asyncDispose]())

  const signersOf = (isMeant: (request: (typeof s3.seen)[number]) => boolean): (string | undefined)[] => [
    ...new Set(s3.seen.filter(isMeant).map(({ signer }) => signer)),
  ]

  const command = (...args: string[]): Promise<CommandResult> => {
    const [peer] = cluster.running()
    const options = ['--peer', peer!.addresses[0]!, '--key', join(peer!.dataDirectory, 'mesh.key')]
    return shoal([...args, ...options], { cwd: cluster.directory, env: s3.variables })
  }

  test("tasks read with the program's credentials, and those of a detached job with their peer's", async () => {
    using _limits = withLimits({ blockBytes: 3000 })
    const bucket = await s3.bucket({ 'a.csv': NUMBERS.join('\n') })
    const lines = mesh.textFile(`${bucket}/a.csv`)
    expect(await lines.collect()).toEqual(NUMBERS)
    expect(await mesh.sql(`select count(*)::int as n from '${bucket}/a.csv'`).collect()).toEqual([
      { n: 2000 },
    ])
    expect(signersOf(() => true)).toEqual([s3.programKeys.AWS_ACCESS_KEY_ID])
    s3.seen = []
    expect(await (await lines.detached().count()).result({ keep: true })).toBe(2000)
    expect(signersOf(() => true)).toEqual([PEER_KEYS.AWS_ACCESS_KEY_ID])
  })

  test('HTTP URLs can be read and copied into the mesh, and a detached job rejects those it cannot read', async () => {
    await using server = await serve(({ url }, response) => {
      if (url === '/whole') response.end('a\nb')
      else response.writeHead(206, { etag: '"1"', 'content-range': 'bytes 0-0/1' }).end('c')
    })
    const whole = mesh.textFile(`${server.url}/whole`)
    const signed = mesh.textFile(`${server.url}/signed?signature=url-secret`)
    expect(await whole.union(signed).collect()).toEqual(['a', 'b', 'c'])
    await expect(whole.detached().count()).rejects.toThrow('a copy that ends with this program')
    await expect(signed.detached().count()).rejects.toThrow('/signed: the query or password')
    expect(
      await command(
        'fs',
        'put',
        `${server.url}/whole`,
        `${server.url}/signed?signature=url-secret`,
        '/web',
        '--parents',
      ),
    ).toMatchObject({ code: 0 })
    expect(await mesh.textFile('/web').collect()).toEqual(['c', 'a', 'b'])
  })

  test('shoal fs put and get copy directories', async () => {
    const large = Buffer.alloc(9 * 2 ** 20, 'shoal\n')
    const bucket = await s3.bucket({ 'in/_SUCCESS': '', 'in/deep/large': large, 'in/deep/': '' })
    expect(await command('fs', 'put', `${bucket}/in`, '/copy')).toMatchObject({ code: 0, stderr: '' })
    expect(await buffer(mesh.fs.get('/copy/deep/large'))).toEqual(large)
    expect(await command('fs', 'get', '/copy', `${bucket}/out/`)).toMatchObject({ code: 0, stderr: '' })
    expect((await s3.keys(bucket)).filter(key => key.startsWith('out'))).toEqual([
      'out/copy/_SUCCESS',
      'out/copy/deep/large',
    ])
    expect(await s3.get(`${bucket}/out/copy/deep/large`)).toEqual(large)
    const again = await command('fs', 'get', '/copy/_SUCCESS', `${bucket}/out/copy`)
    expect(again.stderr).toContain(`${bucket}/out/copy/_SUCCESS exists already; replace it with --overwrite`)
  })

  test('shoal sql reads from S3 and saves to it', async () => {
    const bucket = await s3.bucket({ 'a.csv': 'n\n1\n2\n', 'out/old': 'old' })
    const query = `select sum(n)::int as total from '${bucket}/a.csv'`
    expect(await command('sql', query, '--out', `${bucket}/out`, '--overwrite')).toMatchObject({ code: 0 })
    expect(await s3.keys(bucket)).toEqual(['a.csv', 'out/_SUCCESS', 'out/part-00000.parquet'])
    expect(await mesh.parquet(`${bucket}/out`).collect()).toEqual([{ total: 3 }])
  })

  test('a detached save that fails or is cancelled leaves no multipart upload behind', async () => {
    const bucket = await s3.bucket()
    const staged = Promise.withResolvers<'deny'>()
    s3.fault = ({ url }) => {
      if (url.includes('partNumber')) staged.resolve('deny')
      return url.includes('part-00001') ? staged.promise : undefined
    }
    const failing = await mesh
      .range(0, 2, 1, 2)
      .detached({ speculation: false })
      .saveAsTextFile(`${bucket}/out`)
    await expect(failing.wait()).rejects.toThrow('part-00001: S3 answered 403')
    expect(await s3.uploads(bucket)).toEqual([])
    const uploading = Promise.withResolvers<void>()
    s3.fault = ({ url }) => (url.includes('partNumber') ? new Promise(() => uploading.resolve()) : undefined)
    const job = await mesh.range(0, 4, 1, 1).detached({ speculation: false }).saveAsTextFile(`${bucket}/out`)
    await uploading.promise
    await job.cancel()
    expect(await s3.uploads(bucket)).toEqual([])
    expect(await s3.keys(bucket)).toEqual([])
  })

  test('saves survive a peer that is killed while it uploads, and abort its multipart uploads', async () => {
    const bucket = await s3.bucket()
    const [victim] = await cluster.followers()
    const client = await cluster.connect(await cluster.leader())
    const killed = Promise.withResolvers<void>()
    let waiting = 0
    s3.fault = async ({ url }) => {
      if (!url.includes('partNumber')) return undefined
      // Each peer has one worker, so the third upload shows that all of them have one.
      if (++waiting === 3) killed.resolve(victim!.kill())
      await killed.promise
      return undefined
    }
    await client.parallelize(NUMBERS, 9).saveAsTextFile(`${bucket}/attached`, { speculation: false })
    expect(s3.seen.filter(({ method, url }) => method === 'DELETE' && url.includes('uploadId'))).not.toEqual(
      [],
    )
    expect(signersOf(() => true)).toEqual([s3.programKeys.AWS_ACCESS_KEY_ID])
    setAwsVariables({ ...s3.variables, ...PEER_KEYS })
    await cluster.heal()
    setAwsVariables(s3.variables)
    s3.seen = []
    const rows = client.textFile(`${bucket}/attached`).map(text => ({ text, digits: text.length }))
    await (
      await rows
        .detached({ speculation: false })
        .saveAsParquet(`${bucket}/detached`, { mode: 'append', partitionBy: 'digits' })
    ).wait()
    expect(signersOf(({ method }) => method === 'PUT')).toEqual([PEER_KEYS.AWS_ACCESS_KEY_ID])
    const saved = await client.parquet<{ text: string }>(`${bucket}/detached/digits=*`).collect()
    expect(saved.map(({ text }) => text).sort()).toEqual(NUMBERS.toSorted())
    expect(await s3.keys(bucket)).toContain('detached/_SUCCESS')
    expect(await s3.uploads(bucket)).toEqual([])
  })

  test('no file on a peer contains a secret', () => {
    const files = readdirSync(cluster.directory, { recursive: true, withFileTypes: true }).filter(entry =>
      entry.isFile(),
    )
    const secrets = [...Object.values(s3.programKeys), PEER_KEYS.AWS_SECRET_ACCESS_KEY, 'url-secret']
    const holding = (text: string): string[] =>
      files
        .map(({ parentPath, name }) => join(parentPath, name))
        .filter(path => contentOf(path).includes(text))
    // The stored plan of a detached job is among them.
    expect(holding(s3.variables['AWS_ENDPOINT_URL']!)).not.toEqual([])
    expect(secrets.flatMap(holding)).toEqual([])
  })
})

/** Peers delete files meanwhile. */
function contentOf(path: string): Buffer {
  try {
    return readFileSync(path)
  } catch {
    return Buffer.alloc(0)
  }
}
