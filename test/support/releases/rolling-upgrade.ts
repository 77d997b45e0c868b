import { connect } from '../../../src/index.ts'
import type { CliMesh } from '../cli/cli-mesh.ts'
import { PROGRAM } from '../cli/cli-process.ts'
import { waitFor } from '../wait-for.ts'
import { PEERS, restart } from './use-releases.ts'

/** Allows for seven peer starts and the work between them while other test files run. */
export const UPGRADE_TEST_MS = 1_500_000

/** Three peers of the previous release, and the steps that upgrade them, so that each release leads a mesh with both. */
export class RollingUpgrade {
  /** The order of the upgrade. The leader comes last. */
  readonly order: readonly [string, string, string]
  readonly #mesh: CliMesh
  readonly #old: string

  private constructor(mesh: CliMesh, old: string, leader: string) {
    const [first = '', second = ''] = PEERS.filter(name => name !== leader)
    this.order = [first, second, leader]
    this.#mesh = mesh
    this.#old = old
  }

  /** @param old The `shoal` command with which the mesh was started. */
  static async of(mesh: CliMesh, old: string): Promise<RollingUpgrade> {
    return new RollingUpgrade(mesh, old, await leaderOf(mesh))
  }

  /** Upgrades a follower, so that an old peer remains the leader. */
  async upgradeFirst(): Promise<void> {
    await restart(this.#mesh, this.order[0], PROGRAM)
  }

  /** Upgrades the other follower, and lets an upgraded peer lead. */
  async upgradeSecond(): Promise<void> {
    await restart(this.#mesh, this.order[1], PROGRAM)
    await this.transferLeadership()
  }

  /** Once both followers are upgraded, a restart of the old leader lets one of them lead. */
  async transferLeadership(): Promise<void> {
    const last = this.order[2]
    if ((await leaderOf(this.#mesh)) === last) await restart(this.#mesh, last, this.#old)
  }
}

async function leaderOf({ cwd }: CliMesh): Promise<string> {
  await using client = await connect({ from: cwd })
  return await waitFor('a leader', async () => {
    const { members } = await client.status()
    return members.find(({ role }) => role === 'leader')?.name
  })
}
