import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, test } from 'vitest'
import { findTsx } from '../../../src/cli/job/job-file.ts'
import { OwnProject } from '../../support/closure/own-project.ts'

const JOB_FILE = new URL('../../../src/cli/job/job-file.ts', import.meta.url).href

const FILES = {
  'app/tsconfig.json': '{ "compilerOptions": { "paths": { "@lib/*": ["./lib/*"] } } }',
  'app/lib/one.ts': 'export const one: number = 1\nexport interface Row {}',
  'app/enum.ts': 'enum Level { Low, High }\nexport default await Level.High',
  'app/paths.ts': `import { one } from '@lib/one'\nexport default one`,
  'app/extension.ts': `import { one } from './lib/one.js'\nexport default one`,
  'app/type.ts': `import { one, Row } from './lib/one.ts'\nexport default one as Row`,
  'app/library.cjs': `module.exports = require('shoal').connect`,
  'app/library.ts': `const { connect } = require('shoal')\nmodule.exports = connect as unknown`,
  'app/broken.ts': 'export const a = 1\nconst = 2',
}
const NEED_TSX = ['enum.ts', 'paths.ts', 'extension.ts', 'type.ts']

/** Imports each job in one process. A job that exports the library's `connect` gives 1. */
async function imported(project: OwnProject, jobs: string[]): Promise<unknown[]> {
  for (const [name, text] of Object.entries(FILES)) project.write(name, text)
  const program = `
    const { importJob } = await import(${JSON.stringify(JOB_FILE)})
    const { connect } = await import(new URL('job-library.ts', ${JSON.stringify(JOB_FILE)}))
    const results = []
    for (const job of ${JSON.stringify(jobs)})
      results.push(await importJob('app/' + job).then(
        module => (module.default === connect ? 1 : module.default),
        error => error.code + ' ' + error.message))
    console.log(JSON.stringify(results))`
  const args = ['--input-type=module', '--eval', program]
  return JSON.parse((await promisify(execFile)(process.execPath, args, { cwd: project.directory })).stdout)
}

test("a job's tsx and tsconfig.json are found from its own folder", () => {
  using project = new OwnProject()
  const job = join(project.directory, 'app/jobs/job.ts')
  project.write('app/tsconfig.json', '{}')
  expect(findTsx(job)).toBeUndefined()
  project.linkPackage('tsx')
  expect(findTsx(job)).toEqual({
    root: join(project.directory, 'node_modules/tsx'),
    tsconfig: join(project.directory, 'app/tsconfig.json'),
  })
})

describe('a job that needs a compiler', () => {
  test.each(['module', 'commonjs'])('runs through the tsx of a project of type %s', async type => {
    using project = new OwnProject()
    project.write('package.json', JSON.stringify({ type }))
    project.linkPackage('tsx')
    const jobs = [...NEED_TSX, 'library.cjs', ...(type === 'commonjs' ? ['library.ts'] : [])]
    expect(await imported(project, [...jobs, 'broken.ts'])).toEqual([
      ...jobs.map(() => 1),
      expect.stringMatching(/^SYNTAX_ERROR broken\.ts:2: /),
    ])
  })

  test('fails with a hint to install tsx in a project without it', async () => {
    using project = new OwnProject()
    expect(await imported(project, [...NEED_TSX, 'broken.ts'])).toEqual([
      ...NEED_TSX.map(() => expect.stringContaining('npm install --save-dev tsx')),
      expect.not.stringContaining('tsx'),
    ])
  })
})
