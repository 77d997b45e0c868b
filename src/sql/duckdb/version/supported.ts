/** The version of DuckDB's npm package that `package.json` pins. */
export const PINNED_PACKAGE_VERSION = '2.0.1-r.2'

/** The minor version that Shoal runs on. Others have other syntax trees, which the planner would misread. */
export const ENGINE_VERSION = minorOf(PINNED_PACKAGE_VERSION)

/**
 * The minor versions whose plans a peer runs. Stored jobs and older clients have plans of every version that a release
 * has used, so none is ever removed. Their SQL must keep its meaning, and their rows their buckets: see `sql/upgrade`.
 */
export const PLAN_VERSIONS: readonly string[] = ['1.5', '2.0']

/** '2.0' for '2.0.1'. */
export function minorOf(version: string): string {
  return version.split('.', 2).join('.')
}
