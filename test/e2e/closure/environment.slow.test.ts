import { afterAll, describe, expect, test } from 'vitest'
import { OwnProject } from '../../support/closure/own-project.ts'
import { installReadingPackages } from '../../support/closure/reading-packages.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'

const project = new OwnProject()
afterAll(() => project[Symbol.dispose]())
installReadingPackages(project)
project.write(
  'main.ts',
  `import { execSync } from 'node:child_process'
  import { connect, udf } from 'shoal'
  import { rates } from 'eager'
  import { fill, get, need, once } from 'settings'
  for (const name of 'VAT LAZY KEY AT_LOAD HELD IN_SQL FILLED'.split(' ')) process.env[name] = 'secret'
  /** Each call is a program of its own. Those with the same packages and variables share the worker. */
  async function program(job, envVars = {}) {
    const warnings = []
    await using mesh = await connect({ runtimeEnv: { envVars }, onWarning: text => warnings.push(text) })
    const result = await job(mesh).catch(error => error.code === 'TASK_FAILED' ? error.code : error.message)
    const names = warnings.map(text => /^package \\S+: process.env.(\\w+) is set/.exec(text)?.[1] ?? text)
    return [result, ...names.sort()]
  }
  const first = f => mesh => mesh.range(4).map(f).sortBy(() => 0).first()
  const vat = first(() => get('VAT')), lazy = first(() => once()), eager = first(() => rates().length)
  console.log('REPORT', JSON.stringify({
    unsent: await program(vat),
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

  test('each program is warned once of each variable that a package reads for it', async () => {
    const [report] = await project.run('node', ['main.ts'], cluster())
    expect(report).toEqual({
      unsent: ['default', 'VAT'],
      other: ['default'],
      sent: ['19'],
      lazy: [
        ['default', 'LAZY'],
        ['default', 'LAZY'],
      ],
      eager: [
        [2, 'AT_LOAD', 'HELD'],
        [3, 'AT_LOAD', 'HELD'],
      ],
      failed: ['TASK_FAILED', 'KEY'],
      child: ['filled\n'],
      sql: ['default', 'IN_SQL'],
    })
  })
})
