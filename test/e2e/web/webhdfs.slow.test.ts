import { execFile, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { readFile, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeEach, describe, expect, test } from 'vitest'
import type { MeshReport } from '../../../src/node/control.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { uniquePath } from '../../support/unique-path.ts'
import { waitFor } from '../../support/wait-for.ts'
import { WebHdfsClient } from '../../support/web/webhdfs-client.ts'
import { hasDeltalake, PYTHON } from '../../support/sql/deltalake.ts'

/** Real clients and killed peers. Hadoop's client needs a JDK and the jars of PySpark. */

const CLIENTS = join(import.meta.dirname, '../../support/hdfs-clients')

function python(code: string) {
  const ran = spawnSync('python3', ['-c', code], { encoding: 'utf8' })
  return ran.status === 0 ? ran.stdout.trim() : undefined
}

const jars =
  process.env['HADOOP_CLASSPATH'] ?? python('import pyspark; print(pyspark.__path__[0] + "/jars/*")')

describe('WebHDFS on three peers', () => {
  let mesh: CliMesh
  /** The leader comes first. */
  let endpoints: { name: string; hdfs: WebHdfsClient }[]
  let bytes: Buffer

  beforeEach(async () => {
    mesh ??= new CliMesh('webhdfs')
    // It is more than all buffers between a peer and its client hold.
    bytes ??= randomBytes(48 * 2 ** 20)
    await mesh.up('--peers', '3', '--workers', '1', '--tasks', 'threads', '--http', '127.0.0.1:0')
    const { token } = await mesh.json<{ token: string }>('token')
    endpoints = await waitFor('three endpoints', async () => {
      const { peers, leader } = await mesh.json<MeshReport & MeshReport['status']>('status')
      const open = peers
        .toSorted((a, b) => Number(b.peerId === leader) - Number(a.peerId === leader))
        .flatMap(({ name, vitals }) =>
          vitals?.http === undefined ? [] : { name, hdfs: new WebHdfsClient(vitals.http, token) },
        )
      return open.length === 3 && open
    })
  })

  afterAll(() => mesh[Symbol.asyncDispose]())

  async function run(program: string, ...args: string[]) {
    const env = { ...process.env, HADOOP_TOKEN_FILE_LOCATION: 'token', LC_ALL: 'C.UTF-8' }
    return await promisify(execFile)(program, args, { cwd: mesh.cwd, env })
  }

  async function hasBytes(hdfs: WebHdfsClient, path: string) {
    return bytes.equals(await (await hdfs.ask('GET', path, 'OPEN')).bytes())
  }

  test('curl uploads a file to one peer, and resumes a partial download from another', async () => {
    const path = uniquePath('curl')
    await writeFile(join(mesh.cwd, 'in'), bytes)
    await writeFile(join(mesh.cwd, 'out'), bytes.subarray(0, 1_000_001))
    await run('curl', '-fL', '-T', 'in', endpoints[1]!.hdfs.address(path, 'CREATE'))
    await run('curl', '-fL', '-C', '-', '-o', 'out', endpoints[2]!.hdfs.address(path, 'OPEN'))
    expect(bytes.equals(await readFile(join(mesh.cwd, 'out')))).toBe(true)
  })

  test.runIf(hasDeltalake)('fsspec, pandas and hdfs read and write', async () => {
    const { url, token } = endpoints[0]!.hdfs
    const { stderr } = await run(
      PYTHON,
      join(CLIENTS, 'python_clients.py'),
      new URL(url).port,
      token,
      uniquePath('python'),
    )
    expect(stderr).toContain('Ran 3 tests')
  })

  test.runIf(jars !== undefined)(
    'Hadoop’s shell works with the token file, and fails over from a dead peer',
    async () => {
      await mesh.json('token', '--hadoop', 'token')
      expect((await stat(join(mesh.cwd, 'token'))).mode & 0o777).toBe(0o600)
      await writeFile(join(mesh.cwd, 'text'), 'a line\n')
      const addresses = endpoints.map(({ hdfs }) => new URL(hdfs.url).host)
      const settings = [
        'fs.defaultFS=webhdfs://shoal',
        'dfs.nameservices=shoal',
        'dfs.client.failover.proxy.provider.shoal=org.apache.hadoop.hdfs.server.namenode.ha.ConfiguredFailoverProxyProvider',
        'dfs.ha.namenodes.shoal=n0,n1,n2',
        ...addresses.map((address, at) => `dfs.namenode.http-address.shoal.n${at}=${address}`),
      ]
      const dir = uniquePath('hadoop')
      const file = `${dir}/ü+€;k=v`
      const commands = [
        `${settings.map(setting => `-D${setting}`).join(' ')} -mkdir -p ${dir}/d`,
        `-put text ${file}`,
        `-appendToFile text ${file}`,
        `-chmod 600 ${file}`,
        `-chown ann:staff ${file}`,
        `-cp -p ${file} ${dir}/copy`,
        `-setrep 2 ${dir}/copy`,
        `-mv ${dir}/copy ${dir}/d`,
        `-cat webhdfs://${addresses[1]}${file}`,
        `-checksum ${file}`,
        ...['head', 'middle', 'tail'].map(name => `-put text ${dir}/${name}`),
        `-truncate 2 ${dir}/head`,
        `-concat ${dir}/head ${dir}/middle ${dir}/tail`,
        `-cat ${dir}/head`,
        ...['-ls -R', '-count -q', '-count -u', '-df', '-getfacl'].map(command => `${command} ${dir}`),
        `-createSnapshot ${dir} s`,
        `-deleteSnapshot ${dir} s`,
        `-rm -r ${dir}`,
      ]
      mesh.kill(endpoints[0]!.name)
      const words = [...commands, `-cat ${file}`].map(command => command.replaceAll(' ', '\t'))
      const { stdout } = await run(
        'java',
        '-XX:TieredStopAtLevel=1',
        '-cp',
        jars!,
        join(CLIENTS, 'Shell.java'),
        ...words,
      )
      expect(stdout.match(/\[exit 0]/g), stdout).toHaveLength(commands.length)
      expect(stdout).toContain('a line\na line\n')
      expect(stdout).toContain('a a line\na line\n')
      expect(stdout).toMatch(/-rw------- +2 ann +staff +14 .*d\/copy/)
      expect(stdout).toContain('No such file or directory')
    },
  )

  test('reads and writes can continue on another peer when the leader is killed during them', async () => {
    const [dying, second, third] = endpoints.map(({ hdfs }) => hdfs)
    const [old, broken, beside] = [uniquePath('old'), uniquePath('broken'), uniquePath('beside')]
    await dying!.ask('PUT', old, 'CREATE&data=true', { body: bytes })
    const reading = await dying!.ask('GET', old, 'OPEN')
    const reader = reading.body!.getReader()
    const { value: first } = (await reader.read()) as { value: Uint8Array }
    const uploads = [dying!.upload(broken), second!.upload(beside)]
    const half = bytes.length / 2
    await Promise.all(
      uploads.map(({ body }) => new Promise(sent => body.write(bytes.subarray(0, half), sent))),
    )

    mesh.kill(endpoints[0]!.name)
    for (const { body } of uploads) body.end(bytes.subarray(half))
    reader.releaseLock()
    await expect(Array.fromAsync(reading.body!)).rejects.toThrow('terminated')
    const rest = await third!.ask('GET', old, `OPEN&offset=${first.length}`)
    expect(bytes.equals(Buffer.concat([first, await rest.bytes()]))).toBe(true)

    expect(await Promise.all(uploads.map(({ status }) => status))).toEqual([undefined, 201])
    expect(await third!.failure('GET', broken, 'GETFILESTATUS')).toMatch(/^404/)
    expect((await third!.ask('PUT', broken, 'CREATE&data=true', { body: bytes })).status).toBe(201)
    expect([await hasBytes(second!, broken), await hasBytes(third!, beside)]).toEqual([true, true])
  })

  test('a stopping peer finishes a running upload, and rejects new requests with StandbyException', async () => {
    const [{ name, hdfs }, other] = [endpoints[0]!, endpoints[1]!.hdfs]
    const path = uniquePath('stop')
    const { body, status } = hdfs.upload(path)
    const half = bytes.length / 2
    await new Promise(sent => body.write(bytes.subarray(0, half), sent))
    const stopped = mesh.json('stop', name)
    await waitFor('the stop to begin', async () => (await fetch(`${hdfs.url}readyz`)).status === 503)
    expect(await hdfs.failure('DELETE', path, 'DELETE')).toMatch(/^503 StandbyException/)
    body.end(bytes.subarray(half))
    expect(await status).toBe(201)
    expect(await stopped).toEqual({ stopped: [name], killed: [] })
    expect(await hasBytes(other, path)).toBe(true)
  })

  test('a peer without a leader returns StandbyException, and still serves stale reads and metrics', async () => {
    const { hdfs } = endpoints[0]!
    const path = uniquePath('alone')
    await hdfs.ask('PUT', path, 'CREATE', { body: 'kept' })
    for (const { name } of endpoints.slice(1)) mesh.kill(name)
    await waitFor('the leader to step down', async () => (await fetch(`${hdfs.url}readyz`)).status === 503)
    for (const failure of await Promise.all([
      hdfs.failure('GET', path, 'OPEN'),
      hdfs.failure('DELETE', path, 'DELETE'),
    ]))
      expect(failure).toMatch(/^403 StandbyException/)
    expect(await (await hdfs.ask('GET', path, 'OPEN&stale=true')).text()).toBe('kept')
    expect(await (await fetch(`${hdfs.url}metrics?token=${hdfs.token}`)).text()).toContain(
      '\nshoal_has_leader 0\n',
    )
  })
})
