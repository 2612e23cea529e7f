// This build has the layer Core and its tests, and needs no other package: `cluster/core`.

package.keep(["StoreModelTests", "PlacementTests", "RegisterTests", "ContentTests"])
package.dependencies = []
