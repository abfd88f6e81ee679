import HTTPTypes
import IngestAPI

/// Finds the route for a method and path. The most specific pattern wins, in any declaration order.
package struct RouteTable: Sendable {
    package struct Match: Sendable {
        package let route: Route
        package let argument: String
        package let subpath: [[UInt8]]
    }

    static let unknownPath = Problem(
        .pathUnknown, "unknown path; GET /openapi.yaml lists the routes")

    /// Routes grouped by pattern, the most specific pattern first.
    private var resources: [(pattern: PathPattern, routes: [Route])] = []
    /// Positions in `resources`, by the literal that a pattern begins with.
    private let positions: [[UInt8]?: [Int]]

    package init(_ routes: [Route]) {
        for route in routes {
            guard let index = resources.firstIndex(where: { $0.pattern == route.pattern }) else {
                resources.append((route.pattern, [route]))
                continue
            }
            let isDuplicate = resources[index].routes.contains { $0.method == route.method }
            precondition(!isDuplicate, "\(route.method) \(route.label) is declared twice")
            resources[index].routes.append(route)
        }
        resources.sort { $0.pattern.isMoreSpecific(than: $1.pattern) }
        let literals = resources.map(\.pattern.firstLiteral)
        positions = Dictionary(grouping: literals.indices) { literals[$0] }
    }

    var routes: [Route] { resources.flatMap { $0.routes } }

    /// A table in which these routes replace those with the same method and pattern.
    package func overriding(_ replacements: [Route]) -> RouteTable {
        let kept = routes.filter { route in
            !replacements.contains { $0.method == route.method && $0.pattern == route.pattern }
        }
        return RouteTable(kept + replacements)
    }

    /// HEAD falls back to GET.
    ///
    /// - Throws: A `Problem` for an unknown path, or for a method that the path does not allow.
    package func match(_ method: HTTPRequest.Method, _ path: [[UInt8]]) throws -> Match {
        for position in positions[path.first, default: []] + positions[nil, default: []] {
            let (pattern, routes) = resources[position]
            guard let (argument, subpath) = pattern.match(path) else { continue }
            let exact = routes.first { $0.method == method }
            guard let route = exact ?? routes.first(where: { method == .head && $0.method == .get })
            else { throw Self.rejection(of: method, allowing: routes.map(\.method)) }
            return Match(route: route, argument: argument, subpath: subpath)
        }
        throw Self.unknownPath
    }

    private static func rejection(
        of method: HTTPRequest.Method, allowing declared: [HTTPRequest.Method]
    ) -> Problem {
        var methods = declared
        if methods.contains(.get), !methods.contains(.head) { methods.append(.head) }
        let allowed = methods.map(\.rawValue).joined(separator: ", ")
        var problem = Problem(
            .methodNotAllowed, "\(method.rawValue) is not allowed for this path; use \(allowed)")
        problem.allowedMethods = allowed
        return problem
    }
}
