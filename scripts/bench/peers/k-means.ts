/** The steps of k-means that Shoal's job and the plain one share. */

type Centres = readonly (readonly number[])[]

interface Cluster {
  count: number
  sum: number[]
}

export function emptyClusters(centres: Centres): Cluster[] {
  return centres.map(centre => ({ count: 0, sum: centre.map(() => 0) }))
}

/** Adds a point to the cluster of its nearest centre. */
export function assign(clusters: Cluster[], centres: Centres, x: readonly number[]): Cluster[] {
  let nearest = 0
  let least = Infinity
  for (let c = 0; c < centres.length; c++) {
    const centre = centres[c]!
    let distance = 0
    for (let i = 0; i < x.length; i++) distance += (x[i]! - centre[i]!) ** 2
    if (distance < least) {
      least = distance
      nearest = c
    }
  }
  const cluster = clusters[nearest]!
  cluster.count++
  for (let i = 0; i < x.length; i++) cluster.sum[i]! += x[i]!
  return clusters
}

/** The centre of an empty cluster stays where it is. */
export function meansOf(clusters: readonly Cluster[], centres: Centres): number[][] {
  return clusters.map(({ count, sum }, c) =>
    count === 0 ? [...centres[c]!] : sum.map(total => total / count),
  )
}
