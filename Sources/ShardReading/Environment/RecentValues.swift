import Spill

typealias RecentValues = Spill.RecentValues
