import { afterAll, describe, expect, test, vi } from 'vitest'
import { OwnProject } from '../../support/closure/own-project.ts'
import { installReadingPackages } from '../../support/closure/reading-packages.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'

// The peers inherit it.
vi.stubEnv('ON_PEER', 'of the peer')
afterAll(() => void vi.unstubAllEnvs())

const project = new OwnProject()
afterAll(() => project[Symbol.dispose]())
installReadingPackages(project)
project.write(
  'lib.ts',
  `export const config = { url: process.env.OF_PROGRAM }
  export const marks = new WeakSet()
  export const client = new (class { #key = process.env.KEY; send() { return this.#key } })()`,
)
project.write(
  'main.ts',
  `import { execSync } from 'node:child_process'
  import { existsSync, writeFileSync } from 'node:fs'
  import { connect, udf } from 'shoal'
  import { rates } from 'eager'
  import { fill, get, has, need, once } from 'settings'
  for (const name of 'VAT LAZY KEY AT_LOAD HELD IN_SQL FILLED OF_PROGRAM ON_PEER'.split(' ')) process.env[name] = 'secret'
  const { client, marks } = await import('./lib.ts')
  const marker = import.meta.dirname + '/acted'
  /** Each call is a program of its own. Those with the same packages and variables share the worker. */
  async function program(job, envVars = {}) {
    const warnings = []
    await using mesh = await connect({ runtimeEnv: { envVars }, onWarning: text => warnings.push(text) })
    const refused = ({ code, message }) => code + ' ' + new Set(message.match(/\\b(?!SHOAL_)[A-Z_]{3,}\\b|secret/g)).values().toArray().sort()
    const result = await job(mesh).catch(refused)
    const names = warnings.map(text => /process.env.(\\w+) is set/.exec(text)?.[1] ?? text)
    return typeof result === 'string' && result.startsWith('CLOSURE') ? result : [result, ...new Set(names.sort())]
  }
  const first = f => mesh => mesh.range(4).map(f).sortBy(() => 0).first()
  const vat = first(() => get('VAT')), lazy = first(() => once()), eager = first(() => rates().length)
  console.log('REPORT', JSON.stringify({
    unsent: await program(vat),
    own: await program(first(() => process.env.VAT ?? 0)),
    caught: await program(first(() => { try { return get('VAT') } catch { return 0 } })),
    tested: await program(first(() => has('VAT'))),
    acted: [await program(first(() => writeFileSync(marker, get('VAT')))), existsSync(marker)],
    unread: await program(first(n => (n > 9 ? process.env.VAT : 0))),
    absent: await program(first(() => [get('VAT'), get('ON_PEER')]), { VAT: undefined, ON_PEER: undefined }),
    ofPeer: await program(first(() => get('ON_PEER'))),
    topLevel: [await program(first(() => marks.has({}))), await program(first(() => client.send()))],
    other: await program(first(() => get('NOT_SET'))),
    sent: await program(vat, { VAT: '19' }),
    lazy: [await program(lazy), await program(lazy)],
    eager: [await program(eager), await program(first(() => rates().length + 1))],
    failed: await program(first(() => need('KEY'))),
    child: await program(first(() => (fill('FILLED'), String(execSync('echo $' + 'FIL' + 'LED'))))),
    sql: await program(async mesh => {
      mesh.registerFunction('setting', udf('VARCHAR', name => get(name)))
      return (await mesh.sql("SELECT setting('IN_SQL') AS value FROM range(1)").collect())[0].value
    }),
  }))`,
)

describe.each(['processes', 'threads'] as const)('with --tasks %s', tasks => {
  const cluster = useCluster(1, { tasks, workers: 1 })

  test('a task that reads a variable which only the program has fails, and no other', async () => {
    const [report] = await project.run('node', ['main.ts'], cluster())
    expect(report).toEqual({
      unsent: 'CLOSURE_REFUSED VAT',
      own: 'CLOSURE_REFUSED VAT',
      caught: 'CLOSURE_REFUSED VAT',
      tested: 'CLOSURE_REFUSED VAT',
      acted: ['CLOSURE_REFUSED VAT', false],
      unread: [0, 'VAT'],
      absent: [['default', 'default']],
      ofPeer: ['of the peer', 'ON_PEER'],
      topLevel: [[false, 'KEY', 'OF_PROGRAM'], 'CLOSURE_REFUSED KEY'],
      other: ['default'],
      sent: ['19'],
      lazy: ['CLOSURE_REFUSED LAZY', 'CLOSURE_REFUSED LAZY'],
      eager: ['CLOSURE_REFUSED AT_LOAD', 'CLOSURE_REFUSED AT_LOAD'],
      failed: 'CLOSURE_REFUSED KEY',
      child: ['filled\n'],
      sql: 'CLOSURE_REFUSED IN_SQL',
    })
  })
})
