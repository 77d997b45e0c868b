import { globSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { createProject, followBlocks, isFile, isProgram } from '../../support/docs/follow-blocks.ts'
import { testsPostgres, usePostgres } from '../../support/postgres-server.ts'
import { hasS3, useS3 } from '../../support/rdd/use-s3.ts'
import { blocksOf, type ReadmeBlock } from '../../support/readme-blocks.ts'

/**
 * Each guide begins with code that works in an empty project: all blocks before its first `##` heading run here. So do the
 * whole programs in the rest of the manual. docs/internals/testing.md has the conventions.
 */

const DOCS = join(import.meta.dirname, '../../../docs')
const S3_GUIDE = 'guides/s3.md'
const CONNECTORS_GUIDE = 'guides/connectors.md'
/** The packages that a page tells its reader to install. */
const PACKAGES: Record<string, string[]> = {
  'guides/analysis.md': ['vega-datasets', 'ml-matrix', 'ml-random-forest'],
}

function openingOf(page: string): ReadmeBlock[] {
  if (!page.startsWith('guides/')) return []
  return blocksOf(readFileSync(join(DOCS, page), 'utf8').split(/^## /m)[0]!)
}

/** The opening, and then the programs, each with the output that is shown after it. */
function stepsOf(page: string): ReadmeBlock[] {
  const opening = openingOf(page)
  const rest = blocksOf(readFileSync(join(DOCS, page), 'utf8')).slice(opening.length)
  const showsOutput = (block: ReadmeBlock, i: number): boolean =>
    block.language === 'text' && !isFile(block) && i > 0 && isProgram(rest[i - 1]!)
  return [...opening, ...rest.filter((block, i) => isProgram(block) || showsOutput(block, i))]
}

const pages = globSync('{guides,concepts,reference,internals}/*.md', { cwd: DOCS }).toSorted()
const startsMesh = (page: string): boolean =>
  openingOf(page).some(({ code }) => /^[^#\n]*shoal up/m.test(code))

test('every guide begins with code', () => {
  const guides = pages.filter(page => page.startsWith('guides/'))
  expect(guides.length).toBeGreaterThan(0)
  expect(guides.filter(page => openingOf(page).length === 0)).toEqual([])
})

describe('with a mesh of three peers', () => {
  let mesh: CliMesh
  beforeAll(async () => {
    mesh = new CliMesh('guides')
    await mesh.up('--peers', '3', '--workers', '1')
  })
  afterAll(() => mesh[Symbol.asyncDispose]())

  async function follow(page: string, env: Record<string, string> = {}): Promise<void> {
    const folder = join(mesh.cwd, page.replace('.md', ''))
    await createProject(folder, PACKAGES[page])
    await followBlocks(stepsOf(page), folder, env)
  }

  const shared = pages.filter(
    page => ![S3_GUIDE, CONNECTORS_GUIDE].includes(page) && !startsMesh(page) && stepsOf(page).length > 0,
  )
  test.each(shared)('%s works as written', page => follow(page))

  describe.runIf(testsPostgres)('and PostgreSQL', () => {
    const postgres = usePostgres()
    test(`${CONNECTORS_GUIDE} works as written`, () =>
      follow(CONNECTORS_GUIDE, { DATABASE_URL: postgres().url }))
  })

  describe.runIf(hasS3 && pages.includes(S3_GUIDE))('and an S3 server', () => {
    const s3 = useS3()
    test(`${S3_GUIDE} works as written`, async () => {
      await s3.direct.createBucket({ Bucket: 'reports' })
      await follow(S3_GUIDE)
    })
  })
})

test.for(pages.filter(startsMesh))('%s works as written, with a mesh of its own', async (page, { skip }) => {
  skip(page.startsWith('guides/postgres') && !testsPostgres, 'psql is not installed')
  await using mesh = new CliMesh(basename(page, '.md'))
  await createProject(mesh.cwd)
  try {
    await followBlocks(stepsOf(page), mesh.cwd, { SHOAL_HOME: join(mesh.cwd, 'home') })
  } finally {
    // A guide may stand in for several machines with a folder for each.
    for (const file of globSync('**/{.shoal/,}run/*.json', { cwd: mesh.cwd, exclude: ['node_modules'] })) {
      const { pid } = JSON.parse(readFileSync(join(mesh.cwd, file), 'utf8'))
      try {
        process.kill(pid, 'SIGKILL')
      } catch {
        // The guide has killed it.
      }
    }
  }
})
