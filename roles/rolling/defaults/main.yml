---
rolling_last: false
rolling_stops_postgresql: true
