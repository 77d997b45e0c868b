import type { Exchange, KernelClient } from '../../../scripts/lecture/kernel-client.ts'
import { outputsOf, plainText } from '../../../scripts/lecture/notebook-file.ts'
import { KERNEL_SPEC } from '../../../src/cli/notebook/kernel-spec.ts'
import { PROGRAM } from '../../../src/cli/own-program.ts'

/** The command line of a kernel that runs another `shoal` script than the checkout's. */
export function kernelCommand(program: string): string[] {
  return KERNEL_SPEC.argv.map(word => (word === PROGRAM ? program : word))
}

/** The output of a cell so far, as plain text. */
export function textOf({ messages }: Exchange): string {
  return plainText(outputsOf(messages))
}

/** Starts a cell, and waits until it has printed "begun". */
export async function begin(kernel: KernelClient, code: string): Promise<Exchange> {
  const cell = kernel.send('execute_request', { code })
  await kernel.until('the cell to begin', () => textOf(cell).includes('begun') || cell.reply !== undefined)
  return cell
}

/** The code of a job that sums 0 to 11. All but the first four tasks print "begun" and wait until the file exists. */
export function heldJob(file: string): string {
  return `import { existsSync } from 'node:fs'
await mesh.range(0, 12, 1, 12).mapAsync(async x => {
  if (x >= 4) console.log('begun')
  while (x >= 4 && !existsSync(${JSON.stringify(file)})) await new Promise(resolve => setTimeout(resolve, 20))
  return x
}).sum()`
}
