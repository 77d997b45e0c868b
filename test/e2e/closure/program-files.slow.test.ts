import { describe, expect, test } from 'vitest'
import { OwnProject } from '../../support/closure/own-project.ts'
import { runEntry } from '../../support/closure/small-programs.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'

/** The files and the time zone of a program whose peer runs in another folder. */

const refused = (text: string): unknown => expect.stringMatching(new RegExp(`^CLOSURE_REFUSED .*${text}`))

const FS = `import { cpSync, existsSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
  import { readFile } from 'node:fs/promises'
  import { join, resolve } from 'node:path'`

function projectWithFiles(): OwnProject {
  const project = new OwnProject()
  for (const name of ['words.txt', 'data/a.txt', 'data/b.txt', '.env']) project.write(name, name)
  return project
}

describe.each(['processes', 'threads'] as const)('with --tasks %s', tasks => {
  const cluster = useCluster(1, { tasks, workers: 1 })

  test('a file with a relative path is sent, and a folder or a secret only if it is named', async () => {
    using project = projectWithFiles()
    const main = `${FS}
      await using mesh = await open(), named = await open({ files: ['data'] })
      await show(mesh, async () => existsSync('words.txt') && (await readFile('words.txt', 'utf8')))
      await show(mesh, () => existsSync('.env'))
      const texts = () => readdirSync('data').map(name => readFileSync(join('data', name), 'utf8'))
      await show(mesh, texts)
      await show(named, texts)
      await show(named, () => readFileSync(resolve('data/a.txt'), 'utf8') + readFileSync('words.txt', 'utf8'))`
    expect(await runEntry(project, cluster(), main)).toEqual([
      'words.txt',
      refused('\\.env, .*runtimeEnv.files'),
      refused('data, .*runtimeEnv.files'),
      ['data/a.txt', 'data/b.txt'],
      'data/a.txtwords.txt',
    ])
  })

  test("a path beside the function's module leads to the original, or else to a copy", async () => {
    using project = projectWithFiles()
    // A persisted RDD remembers the originals. Once they are replaced, its workers are as if on another machine.
    const main = `${FS}
      import { execFileSync } from 'node:child_process'
      const WORDS = join(import.meta.dirname, 'words.txt'), DATA = join(import.meta.dirname, 'data')
      await using mesh = await open(), named = await open({ files: ['data'] })
      const texts = () => readdirSync(DATA).map(name => readFileSync(join(DATA, name), 'utf8'))
      await show(mesh, texts)
      async function elsewhere(mesh, name, read) {
        const paths = mesh.range(0, 1, 1, 1).map(name).cache()
        const path = await paths.first()
        renameSync(path, path + '.old')
        cpSync(path + '.old', path, { recursive: true })
        const rows = paths.map(each => (execFileSync('rm', ['-r', each]), read(each)))
        report(await rows.first().catch(error => error.code + ' ' + error.message))
      }
      await elsewhere(mesh, () => WORDS, path => readFileSync(path, 'utf8'))
      await elsewhere(mesh, () => DATA, path => readdirSync(path))
      rmSync(DATA + '.old', { recursive: true })
      await elsewhere(named, () => DATA, path => readFileSync(join(path, 'a.txt'), 'utf8'))`
    expect(await runEntry(project, cluster(), main)).toEqual([
      ['data/a.txt', 'data/b.txt'],
      'words.txt',
      refused('runtimeEnv.files'),
      'data/a.txt',
    ])
  })

  test('a task cannot change the copy of a file', async () => {
    using project = projectWithFiles()
    const main = `import fs from 'node:fs'; import { tmpdir } from 'node:os'
      await using mesh = await open()
      const read = () => fs.readFileSync('words.txt', 'utf8')
      await show(mesh, () => (read(), fs.writeFileSync('words.txt', Buffer.from('new'))))
      await show(mesh, () => (read(), fs.writeFileSync('words.txt', 'new')))
      await show(mesh, () => (read(), fs.promises.open('words.txt', 'r+')))
      await show(mesh, () => (read(), fs.openSync('words.txt', fs.constants.O_WRONLY)))
      await show(mesh, () => {
        const folder = fs.mkdtempSync(tmpdir() + '/shoal-copy-'), own = folder + '/own'
        fs.closeSync(fs.openSync('words.txt', 'r'))
        fs.copyFileSync('words.txt', own)
        fs.chmodSync(own, 0o644)
        fs.appendFileSync(own, '!')
        const texts = [read(), fs.readFileSync(own, 'utf8')]
        fs.rmSync(folder, { recursive: true })
        return texts
      })`
    expect(await runEntry(project, cluster(), main)).toEqual([
      ...Array.from({ length: 4 }, () => refused('a task changes words.txt.*os.tmpdir')),
      ['words.txt', 'words.txt!'],
    ])
  })

  test('a module that runs on workers fails the job if it looks into a folder that was not sent', async () => {
    using project = projectWithFiles()
    project.write(
      'lib.ts',
      `${FS}\nexport const has = name => existsSync(join(import.meta.dirname, 'data', name))`,
    )
    const main = `import { has } from './lib.ts'
      await using mesh = await open(), named = await open({ files: ['data'] })
      for (const each of [mesh, named]) await show(each, () => has('a.txt'))`
    expect(await runEntry(project, cluster(), main)).toEqual([refused('lib.ts:4: .*runtimeEnv.files'), true])
  })

  test.runIf(tasks === 'threads')(
    'functions are refused in another time zone than that of the peer',
    async () => {
      using project = new OwnProject()
      const main = `const own = new Intl.DateTimeFormat().resolvedOptions().timeZone
      process.env.TZ = 'Pacific/Chatham'
      await using mesh = await open(), anywhere = await open({ envVars: { TZ: own } })
      await show(mesh, () => new Date(0).getMinutes())
      await show(anywhere, () => 'ran')
      report(await mesh.range(3).count())`
      expect(await runEntry(project, cluster(), main)).toEqual([
        refused('Chatham.*--tasks processes'),
        'ran',
        3,
      ])
    },
  )
})
