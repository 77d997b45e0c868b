/** The version of DuckDB's npm package that `package.json` pins. */
export const PINNED_PACKAGE_VERSION = '2.0.1-r.2'

/** The minor version that Shoal runs on. Others have other syntax trees, which the planner would misread. */
const ENGINE_VERSION = minorOf(PINNED_PACKAGE_VERSION)

/** 2.0.0 drops a LIMIT above some joins. */
const ENGINE_VERSION_MIN = '2.0.1'

/** For messages. */
export const SUPPORTED_VERSIONS = `${ENGINE_VERSION_MIN} or a later ${ENGINE_VERSION}.x`

/**
 * The minor versions whose plans a peer runs. Stored jobs and older clients have plans of every version that a release
 * has used, so none is ever removed. Their SQL must keep its meaning, and their rows their buckets: see `sql/upgrade`.
 */
export const PLAN_VERSIONS: readonly string[] = ['1.5', '2.0']

/** '2.0' for '2.0.1'. */
export function minorOf(version: string): string {
  return version.split('.', 2).join('.')
}

/** Whether Shoal runs on this release of DuckDB, such as '2.0.1'. */
export function isSupported(version: string): boolean {
  return minorOf(version) === ENGINE_VERSION && patchOf(version) >= patchOf(ENGINE_VERSION_MIN)
}

function patchOf(version: string): number {
  return Number.parseInt(version.split('.')[2] ?? '')
}
