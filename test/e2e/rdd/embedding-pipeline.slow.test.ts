import { execFile } from 'node:child_process'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, test } from 'vitest'
import { commandEnvironment } from '../../support/cli/cli-process.ts'
import { LocalCluster } from '../../support/cluster/local-cluster.ts'
import { PackageFolder } from '../../support/closure/package-folder.ts'
import { installedExample } from '../../support/copy-example.ts'
import { hasS3, PROGRAM_KEYS, setAwsVariables, useS3 } from '../../support/rdd/use-s3.ts'
import { PACKAGE } from '../../support/package/tested-package.ts'

const LANGUAGES = ['de', 'en', 'fr']
const PAGES = Array.from({ length: 300 }, (_, id) => ({
  id,
  lang: LANGUAGES[id % 3],
  text: 'w '.repeat(id + 1),
}))

const PROGRAM = `
import { connect } from 'shoal'
import { embed, loadModel } from './model.ts'

await using mesh = await connect({
  runtimeEnv: { envVars: { TAX_RATE: '19', CALLS: process.argv[3]! }, files: ['models/**'] },
})
await mesh.jsonLines(process.argv[2]!, { mode: 'dropMalformed', maxErrors: 100 })
  .mapBatches((rows, model) => embed(model, rows), { batchSize: 32, setup: loadModel, retries: 3 })
  .withResources({ gpu: 1 })
  .saveAsParquet('/vectors', {
    mode: 'append',
    partitionBy: ['lang'],
    columns: { id: 'INT32', lang: 'STRING', vector: 'FLOAT[]' },
  })
`

/** It notes each load and each batch with its peer, and every third batch fails. */
const MODEL = `
import { appendFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { countWords } from 'tokenizer'

type Model = { scale: number; calls: number }

function note(what: string): void {
  appendFileSync(process.env.CALLS!, what + ' ' + process.ppid + '\\n')
}

export async function loadModel(): Promise<Model> {
  note('load')
  return { ...JSON.parse(await readFile('models/tiny/weights.json', 'utf8')), calls: 0 }
}

export function embed(model: Model, rows: { id: number; lang: string; text: string }[]) {
  const fails = ++model.calls % 3 === 0
  note(fails ? 'failure' : 'batch')
  if (fails) throw new Error('HTTP 503')
  return rows.map(({ id, lang, text }) => ({
    id,
    lang,
    vector: Float32Array.of(countWords(text) * model.scale, Number(process.env.TAX_RATE)),
  }))
}
`

describe.runIf(hasS3)('a program with a package, a model and input in S3', () => {
  const s3 = useS3()

  test('embeds on the peer with the GPU, and appends when it runs again with other weights', async () => {
    const lines = PAGES.map(page => JSON.stringify(page))
    const bucket = await s3.bucket({
      'in/a.jsonl': [...lines.slice(0, 100), '{"id":', ...lines.slice(100, 200)].join('\n'),
      'in/b.jsonl': ['<html>', ...lines.slice(200)].join('\n'),
    })
    using project = new PackageFolder()
    project.write('package.json', '{ "type": "module" }')
    project.install(
      'tokenizer',
      {},
      { 'index.js': `exports.countWords = text => text.trim().split(' ').length` },
    )
    symlinkSync(PACKAGE, join(project.directory, 'node_modules/shoal'))
    project.write('job.ts', PROGRAM)
    project.write('model.ts', MODEL)

    const withoutKeys = Object.entries(s3.variables).filter(([name]) => !(name in PROGRAM_KEYS))
    setAwsVariables(Object.fromEntries(withoutKeys))
    await using cluster = await LocalCluster.start(2, { tasks: 'processes' })
    const { pid } = await (await cluster.add({ workers: 2, resources: { gpu: 1 } })).status()
    const [peer] = cluster.running()
    const env = commandEnvironment({
      ...s3.variables,
      SHOAL_PEER: peer!.addresses[0]!,
      SHOAL_KEY: join(peer!.dataDirectory, 'mesh.key'),
    })

    for (const scale of [0.5, 2]) {
      project.write('models/tiny/weights.json', JSON.stringify({ scale }))
      const calls = join(cluster.directory, `calls-${scale}`)
      const { stderr } = await promisify(execFile)(process.execPath, ['job.ts', `${bucket}/in`, calls], {
        cwd: project.directory,
        env,
        timeout: 90_000,
      })
      expect(stderr).toMatch(/2 malformed records/)
      // 200 and 100 rows make 7 and 4 batches.
      expect(readFileSync(calls, 'utf8').trimEnd().split('\n').sort()).toEqual([
        ...Array<string>(11).fill(`batch ${pid}`),
        ...Array<string>(5).fill(`failure ${pid}`),
        `load ${pid}`,
      ])
    }

    const mesh = await cluster.connect()
    const query = `select id, lang, vector, typeof(vector) as type from '/vectors' order by id, vector[1]`
    expect(await mesh.sql(query).collect()).toEqual(
      PAGES.flatMap(({ id, lang }) =>
        [0.5, 2].map(scale => ({ id, lang, vector: [(id + 1) * scale, 19], type: 'FLOAT[]' })),
      ),
    )
  })
})

test('examples/embeddings embeds only the new, distinct chunks, and finds them by meaning', async () => {
  await using project = await installedExample('embeddings')
  await using cluster = await LocalCluster.start(2, { packages: '/nowhere' })
  const [peer] = cluster.running()
  // The download may need this machine's settings for proxies and certificates.
  const env = {
    ...process.env,
    SHOAL_PEER: peer!.addresses[0],
    SHOAL_KEY: join(peer!.dataDirectory, 'mesh.key'),
  }
  const run = async (...args: string[]): Promise<string> => {
    const options = { cwd: project.path, env, timeout: 300_000 }
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args, options)
    expect(stderr).toBe('')
    return stdout
  }

  // Four documents have three paragraphs of their own, and the same last one.
  expect(await run('main.ts')).toBe('embedded 13 of 16 chunks\n')
  expect(await run('search.ts', 'How do I fix a flat tyre?')).toMatch(/^.*bicycle.md: To repair a puncture/)

  const garden = join(project.path, 'documents/garden.md')
  writeFileSync(
    garden,
    readFileSync(garden, 'utf8').replace(/Slugs.*/, 'A net keeps pigeons off the cabbages.'),
  )
  expect(await run('main.ts')).toBe('embedded 1 of 16 chunks\n')
  const found = await run('search.ts', 'What protects vegetables from birds and slugs?')
  expect(found).toMatch(/^.*garden.md: A net keeps pigeons/)
  expect(found).not.toContain('Slugs')
}, 600_000)
