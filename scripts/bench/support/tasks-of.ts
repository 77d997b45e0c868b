import type { JobListing } from '../../../src/node/control.ts'

/** The tasks of the chosen jobs of the history. A step of a query counts without the earlier steps that it reads. */
export async function tasksOf(
  mesh: { jobs(): Promise<JobListing[]> },
  isChosen: (job: JobListing) => boolean,
): Promise<number> {
  const jobs = (await mesh.jobs()).filter(isChosen)
  return jobs.reduce((sum, { query, tasks = 0 }) => sum + (query?.tasks ?? tasks), 0)
}
