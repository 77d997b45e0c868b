import { setTimeout as sleep } from 'node:timers/promises'
import type { Mesh } from '../../../src/index.ts'
import { waitFor } from '../../../test/support/wait-for.ts'

const TIMEOUT_MS = 600_000

/** Waits until all voters and replicas are there, and stay. */
export async function settle(mesh: Mesh): Promise<void> {
  let calm = 0
  const isSettled = async (): Promise<boolean> => {
    await sleep(400)
    const { voters, votersTarget, files } = await mesh.status()
    calm = voters.length >= votersTarget && files.underReplicated + files.slotsMoving === 0 ? calm + 1 : 0
    return calm >= 4
  }
  await waitFor('the mesh to settle', isSettled, TIMEOUT_MS)
}
