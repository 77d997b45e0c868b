import { readFile } from 'node:fs/promises'
import { blocksOf, type ReadmeBlock } from '../readme-blocks.ts'
import { isFile } from './follow-blocks.ts'

/** The files, commands and outputs of a page. Its `npm` commands are left to package.slow.test.ts and demo.slow.test.ts. */
export async function stepsOf(page: string): Promise<ReadmeBlock[]> {
  return blocksOf(await readFile(page, 'utf8')).filter(
    block => (isFile(block) || ['sh', 'text'].includes(block.language)) && !block.code.startsWith('npm'),
  )
}
